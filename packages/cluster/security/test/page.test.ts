import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request as tlsRequest } from 'node:https';
import { createConnection } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { beforeDeadline } from '@circlet/testing/waits';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { textPage } from '@circlet/common/http';
import { type PageOptions, type PageRoutes, servePage } from '../src/index.ts';
import { PATIENT_LIMITS } from './support/limits.ts';

const TOKEN = 'a-token-of-this-test-0123456789';

const routes: PageRoutes = {
  '/metrics': textPage('text/plain; version=0.0.4', () => Promise.resolve('circlet_steps_total 7\n')),
  '/sd': textPage('application/json', () => Promise.resolve('[]')),
};

async function served(options: Partial<PageOptions> = {}) {
  let numRefused = 0;
  const page = await servePage(routes, {
    port: 0,
    host: '127.0.0.1',
    token: null,
    tls: null,
    onRefused: () => numRefused++,
    ...options,
    limits: { ...PATIENT_LIMITS, ...options.limits },
  });
  return {
    address: `${page.origin}/metrics`,
    port: Number(new URL(page.origin).port),
    get numRefused() {
      return numRefused;
    },
    [Symbol.asyncDispose]: () => page[Symbol.asyncDispose](),
  };
}

/** What comes back for bytes that no HTTP client would send, until the other side closes. */
function raw(port: number, text: string): Promise<string> {
  let answer = '';
  const closed = new Promise<string>((resolve) => {
    const connection = createConnection(port, '127.0.0.1');
    connection.setEncoding('latin1').on('data', (more: string) => (answer += more));
    connection.on('error', () => undefined).on('close', () => resolve(answer));
    connection.write(text);
  });
  return beforeDeadline(closed, () => `the server to close the connection; it sent ${JSON.stringify(answer)}`);
}

const statusOf = (answer: string): string => /^HTTP\/1\.1 (\d+)/.exec(answer)?.[1] ?? answer;

describe('an HTTP server on loopback', () => {
  it('is read without a token, by GET and HEAD', async () => {
    await using page = await served();
    const response = await fetch(page.address);
    expect(await response.text()).toBe('circlet_steps_total 7\n');
    expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4');
    const head = await fetch(page.address, { method: 'HEAD' });
    expect([head.status, await head.text()]).toEqual([200, '']);
    expect(await (await fetch(page.address.replace('/metrics', '/sd'))).text()).toBe('[]');
    for (const path of ['/', '/constructor', '/__proto__']) {
      const missing = await fetch(page.address.replace('/metrics', path));
      expect([missing.status, await missing.text()]).toEqual([404, 'see /metrics, /sd\n']);
    }
    expect(page.numRefused).toBe(0);
  });

  it.each(['POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS'])('refuses %s', async (method) => {
    await using page = await served();
    const response = await fetch(page.address, { method });
    expect(response.status).toBe(405);
    expect(response.headers.get('allow')).toBe('GET, HEAD');
    expect(page.numRefused).toBe(1);
  });

  it('rejects DNS rebinding', async () => {
    await using page = await served();
    const answer = await raw(page.port, 'GET /metrics HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n');
    expect(statusOf(answer)).toBe('421');
    expect(answer).not.toContain('circlet_steps_total');
    const named = await raw(page.port, 'GET /metrics HTTP/1.1\r\nHost: localhost:1\r\nConnection: close\r\n\r\n');
    expect(statusOf(named)).toBe('200');
  });

  it('does not reveal why a handler failed', async () => {
    const broken = { '/metrics': textPage('text/plain', () => Promise.reject(new Error('ENOENT /home/ann/secret'))) };
    await using page = await servePage(broken, {
      ...{ port: 0, host: '127.0.0.1', token: null, tls: null },
      onRefused: () => undefined,
    });
    const response = await fetch(`${page.origin}/metrics`);
    expect([response.status, await response.text()]).toEqual([500, 'this page is unavailable at the moment\n']);
  });
});

describe('limits', () => {
  it('rejects headers that are too large', async () => {
    await using page = await served();
    const answer = await raw(page.port, `GET /metrics HTTP/1.1\r\nHost: localhost\r\nX: ${'x'.repeat(9_000)}\r\n\r\n`);
    expect(statusOf(answer)).toBe('431');
    expect(page.numRefused).toBe(1);
  });

  it('times out headers that arrive a byte at a time', async () => {
    await using page = await served({ limits: { headerMs: 200 } });
    const answer = await raw(page.port, 'GET /metrics HTTP/1.1\r\nHost: loc');
    expect(statusOf(answer)).toBe('408');
    expect(page.numRefused).toBe(1);
  });

  it('counts no refusal for a connection that a browser resets, or opens and never uses', async () => {
    await using page = await served({ limits: { headerMs: 200 } });
    const reloaded = createConnection(page.port, '127.0.0.1');
    reloaded.write('GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await once(reloaded, 'data');
    reloaded.resetAndDestroy();
    await raw(page.port, '');
    expect(page.numRefused).toBe(0);
  });

  it.each(['Content-Length: 100000000', 'Transfer-Encoding: chunked'])('takes no body (%s)', async (header) => {
    await using page = await served();
    const answer = await raw(page.port, `GET /metrics HTTP/1.1\r\nHost: localhost\r\n${header}\r\n\r\n`);
    expect(statusOf(answer)).toBe('413');
    expect(page.numRefused).toBe(1);
  });

  it('limits the request rate', async () => {
    await using page = await served({ limits: { burst: 3, requestsPerSecond: 0.001 } });
    const statuses = [];
    for (let request = 0; request < 5; request++) statuses.push((await fetch(page.address)).status);
    expect(statuses).toEqual([200, 200, 200, 429, 429]);
  });

  it('limits the number of connections, and accepts new ones afterwards', async () => {
    await using page = await served({ limits: { connections: 2 } });
    const idle = [0, 1].map(() => createConnection(page.port, '127.0.0.1'));
    await beforeDeadline(Promise.all(idle.map((connection) => once(connection, 'connect'))), 'two connections');
    expect(await raw(page.port, 'GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n')).toBe('');
    for (const connection of idle) connection.destroy();
    // The server has room again once it has noticed that they are closed.
    await expect.poll(async () => (await fetch(page.address)).status).toBe(200);
  });

  it.each([
    ['CONNECT 10.0.0.1:22 HTTP/1.1\r\nHost: localhost\r\n\r\n', ''],
    ['GET /metrics HTTP/1.1\r\nHost: localhost\r\nExpect: gold\r\n\r\n', '417'],
    ['GET /metrics HTTP/1.1\r\n\r\n', '421'],
  ])('counts the rejection of %j', async (request, status) => {
    await using page = await served();
    expect(statusOf(await raw(page.port, request))).toBe(status);
    expect(page.numRefused).toBe(1);
  });

  it('survives bytes that are not HTTP', async () => {
    await using page = await served();
    for (const junk of ['\0\0\0\0', 'SSH-2.0-OpenSSH_9\r\n\r\n', 'GET /metrics\r\n\r\n', '\xff\xff'.repeat(5_000)]) {
      expect(statusOf(await raw(page.port, junk))).toMatch(/^4/);
    }
    expect((await fetch(page.address)).status).toBe(200);
  });
});

describe('an HTTP server with a token', () => {
  const host = Object.values(networkInterfaces())
    .flat()
    .find((address) => address?.family === 'IPv4' && !address.internal)?.address;

  it('answers only requests with that token', async () => {
    await using page = await served({ token: TOKEN });
    const status = async (authorization?: string): Promise<number> =>
      (await fetch(page.address, authorization === undefined ? {} : { headers: { authorization } })).status;
    expect(await status(`Bearer ${TOKEN}`)).toBe(200);
    expect(await status(`bearer ${TOKEN}`)).toBe(200);
    const wrong = [
      undefined,
      'Bearer',
      'Bearer ',
      `Bearer ${TOKEN}x`,
      `Bearer ${TOKEN.slice(1)}`,
      `Basic ${TOKEN}`,
      TOKEN,
    ];
    for (const header of wrong) expect(await status(header)).toBe(401);
    expect(page.numRefused).toBe(wrong.length);
    // The path does not matter: a stranger does not learn which there are.
    expect((await fetch(page.address.replace('/metrics', '/'))).status).toBe(401);
  });

  it.each([
    [{ 'sec-fetch-site': 'same-origin' }, 0],
    [{ 'sec-fetch-site': 'same-origin', authorization: 'Bearer wrong' }, 1],
    [{ 'sec-fetch-site': 'cross-site' }, 1],
  ])('refuses a browser’s request with %j, and counts %i', async (headers, numRefused) => {
    await using page = await served({ token: TOKEN });
    expect([(await fetch(page.address, { headers })).status, page.numRefused]).toEqual([401, numRefused]);
  });

  it('must have one if other hosts can reach it', async () => {
    await expect(served({ host: '0.0.0.0' })).rejects.toThrow(failure('CIRCLET_SECURITY_PAGE', 'token', '0.0.0.0'));
  });

  it.skipIf(host === undefined)('is read on an address of this host', async () => {
    await using page = await served({ host: host ?? '', token: TOKEN });
    expect((await fetch(page.address, { headers: { authorization: `Bearer ${TOKEN}` } })).status).toBe(200);
  });
});

const hasOpenssl = spawnSync('openssl', ['version']).status === 0;

describe.skipIf(!hasOpenssl)('an HTTP server with TLS', () => {
  let folder = '';
  let tls = { cert: '', key: '' };

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'circlet-tls-'));
    const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
    const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost', '-days', '2'];
    const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
    execFileSync('openssl', ['req', '-x509', ...curve, ...subject, '-keyout', key, '-out', cert], { stdio: 'ignore' });
    tls = { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') };
  });

  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it('answers a client that trusts its certificate', async () => {
    await using page = await served({ token: TOKEN, tls });
    expect(page.address).toMatch(/^https:/);
    const text = await new Promise((resolve, reject) => {
      const options = { ca: tls.cert, servername: 'localhost', headers: { authorization: `Bearer ${TOKEN}` } };
      const request = tlsRequest(page.address, { ...options, agent: false }, (response) => {
        response.setEncoding('utf8').on('data', resolve);
      });
      request.on('error', reject).end();
    });
    expect(text).toBe('circlet_steps_total 7\n');
    await expect(fetch(page.address)).rejects.toThrow(); // This client does not trust the certificate.
    // In the clear nothing is said.
    expect(await raw(page.port, 'GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n')).not.toContain('circlet');
    expect(page.numRefused).toBe(1);
  });

  it('does not start if the certificate and key do not match', async () => {
    await expect(served({ tls: { ...tls, key: 'none' } })).rejects.toMatchObject({ code: 'CIRCLET_SECURITY_PAGE' });
  });
});
