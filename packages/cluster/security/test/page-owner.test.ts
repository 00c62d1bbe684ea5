import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { connect, createServer, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { promisify } from 'node:util';
import { isFromOwnUser } from '@circlet/common/internal';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { textPage } from '@circlet/common/http';
import { type PageOptions, servePage } from '../src/index.ts';

const TOKEN = 'the-token-of-the-owner-0123';
const OTHER_USER = 4242;
const text = textPage('text/plain', () => Promise.resolve('answer'));
const ROUTES = { '/photo': text, '/metrics': text, '/metrics/workers': text, '/sd': text, '/health': { open: text } };
const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));

function served(options: Partial<PageOptions> = {}) {
  const owner = { token: TOKEN, file: '/home/me/page.token' };
  return servePage(ROUTES, { host: '127.0.0.1', port: 0, token: null, tls: null, onRefused() {}, owner, ...options });
}

const CLIENT = `
  const requests = JSON.parse(process.argv[1]).map(([url, headers]) => new Promise((resolve, reject) =>
    require('node:http').get(url, { headers, agent: false }, (answer) => resolve(answer.resume().statusCode)).on('error', reject)));
  Promise.all(requests).then((statuses) => console.log(JSON.stringify(statuses)));`;

/** Sends requests from a process of the given user, and returns their statuses. */
async function statusesOf(uid: number | undefined, ...requests: [url: string, headers?: object][]): Promise<unknown> {
  const become = uid === undefined ? '' : `process.setuid(${uid});`;
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', become + CLIENT, JSON.stringify(requests)]);
  return JSON.parse(stdout);
}

describe.runIf(process.platform === 'linux')('a server without a token of the user’s choice', () => {
  const hosts = ['127.0.0.1', '127.0.0.2', ...(hasIpv6 ? ['::1'] : [])];

  it.each(hosts)('on %s serves its owner, who needs the token only under another name', async (host) => {
    await using page = await served({ host });
    const photo = `${page.origin}/photo`;
    const proxied = { host: 'notebooks.example' };
    expect(
      await statusesOf(
        undefined,
        [photo],
        [photo, { host: 'localhost:1234' }],
        [photo, proxied],
        [photo, { ...proxied, authorization: `Bearer ${TOKEN}` }],
        [`${page.origin}/metrics`, proxied],
      ),
    ).toEqual([200, 200, 401, 200, 421]);
  });

  it.runIf(process.getuid?.() === 0).each(hosts)(
    'on %s gives another user only what Prometheus reads',
    async (host) => {
      await using page = await served({ host });
      const requests = Object.keys(ROUTES).map((path): [string] => [page.origin + path]);
      const withToken = { authorization: `Bearer ${TOKEN}` };
      expect(await statusesOf(OTHER_USER, ...requests, [`${page.origin}/photo`, withToken])).toEqual([
        401, 200, 200, 200, 200, 200,
      ]);
    },
  );

  it.runIf(hasIpv6)('knows its owner’s IPv6 socket at an IPv4 address', async () => {
    await using page = await served();
    const { port } = new URL(page.origin);
    expect(await statusesOf(undefined, [`http://[::ffff:127.0.0.1]:${port}/photo`, { host: 'localhost' }])).toEqual([
      200,
    ]);
  });

  it.each(hosts)('on %s knows its owner without reading the table of all sockets', async (host) => {
    await using page = await served({ host });
    using read = vi.spyOn(fs, 'readFileSync');
    syncBuiltinESMExports();
    onTestFinished(syncBuiltinESMExports);
    expect(await statusesOf(undefined, [`${page.origin}/photo`])).toEqual([200]);
    expect(read.mock.calls.filter(([path]) => String(path).includes('/net/tcp'))).toEqual([]);
  });

  it.runIf(spawnSync('unshare', ['--map-user=65534', 'true']).status === 0).each([
    [0, true],
    [1000, true],
    // All users outside the namespace have this ID in it.
    [65534, false],
  ])('as user %i of a user namespace, knows its owner: %s', async (user, isKnown) => {
    const script = `import { connect, createServer } from 'node:net';
      import { isFromOwnUser } from '@circlet/common/internal';
      const server = createServer((socket) => process.stdout.write(String(isFromOwnUser(socket)), () => process.exit()));
      server.listen(0, '127.0.0.1', () => connect(server.address().port, '127.0.0.1'));`;
    const command = [`--map-user=${user}`, process.execPath, '--input-type=module', '-e', script];
    expect((await promisify(execFile)('unshare', command)).stdout).toBe(String(isKnown));
  });

  it('takes a closed socket, which the system lists as root’s, for nobody’s', async () => {
    const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const client = connect((server.address() as { port: number }).port, '127.0.0.1');
    const [accepted] = (await once(server, 'connection')) as [Socket];
    expect(isFromOwnUser(accepted)).toBe(true);
    await once(client.destroy(), 'close');
    expect(isFromOwnUser(accepted)).toBe(false);
    accepted.destroy();
    server.close();
  });
});

it('asks the owner too for a token that the user has chosen', async () => {
  await using page = await served({ token: TOKEN });
  expect(await statusesOf(undefined, [`${page.origin}/photo`], [`${page.origin}/metrics`])).toEqual([401, 401]);
});
