import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, get, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure } from '@circlet/testing/matchers';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { cudaRequirements, installTensorflow } from '../../src/install/install.ts';
import { installDirectory, locateRuntime, TENSORFLOW_VERSION } from '../../src/install/location.ts';
import { chooseWheel, type Machine } from '../../src/install/platform.ts';
import { PINNED_WHEELS, pinnedWheel } from '../../src/install/wheels.ts';
import { tensorflowWheel, writeWheels } from '../support/fake-wheels.ts';

const machine: Machine = { platform: 'linux', arch: 'x64', glibc: '2.36', avx: true, nvidiaDriver: true };
const folder = mkdtempSync(join(tmpdir(), 'circlet-test-'));
const [index, cache] = [join(folder, 'index'), join(folder, 'cache')];
const wheels: Record<string, string> = {};
const { PATH } = process.env;
const servers: Server[] = [];

beforeAll(() => {
  const requires = ['nvidia-cudnn-cu12<10.0,>=9.3; extra == "and-cuda"'];
  const files = { 'nvidia/cudnn/lib/libcudnn.so.9': 'cudnn' };
  writeWheels(index, [
    tensorflowWheel('tensorflow', 'manylinux_2_27_x86_64', { requires }),
    { name: 'nvidia-cudnn-cu12', version: '9.10.2.21', tag: 'py3-none-manylinux_2_17_x86_64', files },
  ]);
  for (const file of readdirSync(index)) wheels[file] = createHash('sha256').update(wheelAt(file)).digest('hex');
});
beforeEach(() => {
  const unset = Object.keys(process.env).filter((name) => /^(?:PYTHON$|PIP_)|_proxy$|_CA_BUNDLE$/i.test(name));
  for (const name of unset) vi.stubEnv(name, undefined);
  vi.stubEnv('PATH', folder);
  vi.stubEnv('PIP_CONFIG_FILE', devNull);
  vi.stubEnv('PIP_RETRIES', '0');
});
afterEach(() => {
  vi.unstubAllEnvs();
  for (const server of servers.splice(0)) server.close().closeAllConnections();
  rmSync(cache, { recursive: true, force: true });
});
afterAll(() => rmSync(folder, { recursive: true }));

const wheelAt = (url = ''): Buffer => readFileSync(join(index, url.split('/').at(-1) ?? ''));

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Starts an index that needs a password and redirects to its pages. `sendWheel` answers for the files. */
async function serveIndex(
  sendWheel: RequestListener = ({ url }, response) => response.end(wheelAt(url)),
): Promise<number> {
  const links = Object.keys(wheels).map((file) => `<a href="../files/${file}#sha256=0">${file}</a>`);
  const port = await listen(
    createServer((request, response) => {
      const { url = '', headers } = request;
      if (headers.authorization !== `Basic ${btoa('me:p@ss')}`) response.writeHead(401).end();
      else if (url.startsWith('/simple/')) response.writeHead(302, { location: '/mirror/page/' }).end();
      else if (url.startsWith('/mirror/files/')) sendWheel(request, response);
      else response.end(links.join('\n'));
    }),
  );
  vi.stubEnv('PIP_INDEX_URL', `http://me:p%40ss@127.0.0.1:${port}/simple`);
  return port;
}

async function expectInstalls(): Promise<void> {
  await install();
  const read = (file: string): string => readFileSync(join(installDirectory('gpu', cache), file), 'utf8');
  expect(['tensorflow/libtensorflow_cc.so.2', 'nvidia/cudnn/lib/libcudnn.so.9'].map(read)).toEqual([
    'the C API',
    'cudnn',
  ]);
}

const install = () =>
  installTensorflow({
    machine,
    cache,
    wheels,
    neededBytes: 0,
    report: { line: () => undefined, progress: () => undefined },
  });

it('installs TensorFlow and CUDA without Python, through a proxy', async () => {
  await serveIndex();
  let numRequests = 0;
  const proxy = createServer(({ url = '', headers }, response) => {
    numRequests++;
    get(url, { headers }, (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)));
  });
  vi.stubEnv('HTTP_PROXY', `127.0.0.1:${await listen(proxy)}`);
  await expectInstalls();
  expect(numRequests).toBeGreaterThan(0);
});

it("takes the index from pip.conf, and trusts PIP_CERT's certificates", async ({ skip }) => {
  const [key, cert, config] = [join(folder, 'key.pem'), join(folder, 'cert.pem'), join(folder, 'pip.conf')];
  const flags =
    'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=index -addext subjectAltName=IP:127.0.0.1';
  const made = spawnSync('openssl', [...flags.split(' '), '-keyout', key, '-out', cert], { env: { PATH } });
  skip(made.status !== 0, 'openssl is missing');
  const links = Object.keys(wheels).map((file) => `<a href="/files/${file}">${file}</a>`);
  const server = createTlsServer({ key: readFileSync(key), cert: readFileSync(cert) }, ({ url = '' }, response) =>
    response.end(url.startsWith('/files/') ? wheelAt(url) : links.join('\n')),
  );
  // The empty values override those of this machine's /etc/pip.conf.
  const options = `index-url = https://127.0.0.1:${await listen(server)}/simple\nproxy =\ncert =\n`;
  writeFileSync(config, `[global]\n${options}[download]\n${options}`);
  vi.stubEnv('PIP_CONFIG_FILE', config);
  await expect(install()).rejects.toEqual(failure({ fault: 'unreachable' }, 'certificate', 'PIP_CERT'));
  vi.stubEnv('PIP_CERT', join(folder, 'absent.pem'));
  await expect(install()).rejects.toEqual(failure('CIRCLET_TENSORFLOW_INSTALL', 'absent.pem', 'PIP_CERT'));
  vi.stubEnv('PIP_CERT', cert);
  await expectInstalls();
});

it('continues a download that was cut off', async () => {
  vi.stubEnv('PIP_RETRIES', '1');
  await serveIndex(({ url, headers }, response) => {
    const wheel = wheelAt(url);
    const from = Number(/\d+/.exec(headers.range ?? '')?.[0] ?? 0);
    const range = { 'content-range': `bytes ${from}-${wheel.length - 1}/${wheel.length}` };
    if (from > 0) response.writeHead(206, range).end(wheel.subarray(from));
    else
      response
        .writeHead(200, { 'content-length': wheel.length })
        .write(wheel.subarray(0, 200), () => response.destroy());
  });
  await expectInstalls();
});

it.each<[string, string, RequestListener]>([
  ['another file', 'damaged', ({ url }, response) => response.end(Buffer.concat([wheelAt(url), Buffer.of(0)]))],
  ['a missing file', 'not-found', (_request, response) => response.writeHead(404).end()],
  ['a failing server', 'refused', (_request, response) => response.writeHead(503).end()],
  ['a closed connection', 'unreachable', (_request, response) => response.destroy()],
])('reports %s without the password, and leaves nothing behind', async (_what, fault, sendWheel) => {
  await serveIndex(sendWheel);
  const error = (await install().catch((cause: unknown) => cause)) as Error;
  expect(error).toEqual(failure({ code: 'CIRCLET_TENSORFLOW_INSTALL', fault }, 'tensorflow-2.22.1'));
  expect(error.message).not.toMatch(/p(?:@|%40)ss/);
  expect(readdirSync(join(cache, 'tensorflow')).filter((name) => !name.endsWith('.lock'))).toEqual([]);
});

it('pins a wheel for every machine, and for every CUDA library that the installed TensorFlow asks for', () => {
  const machines = [{}, { nvidiaDriver: false }, { arch: 'arm64' }, { platform: 'darwin', arch: 'arm64' }];
  const choices = machines.map((other) => chooseWheel({ ...machine, ...other }));
  const pinned = choices.map(({ name, platforms }) => pinnedWheel(PINNED_WHEELS, name, platforms));
  expect(pinned.map((wheel) => wheel?.version)).toEqual(machines.map(() => TENSORFLOW_VERSION));
  expect(new Set(pinned.map((wheel) => wheel?.sha256)).size).toBe(machines.length);
  const installation = join(locateRuntime().directory, '..');
  const info = readdirSync(installation).find((name) => /^tensorflow.*\.dist-info$/.test(name)) ?? '';
  const requirements = cudaRequirements(readFileSync(join(installation, info, 'METADATA'), 'utf8'));
  expect(requirements).toContainEqual(expect.stringContaining('cudnn'));
  expect(requirements.filter((name) => pinnedWheel(PINNED_WHEELS, name, ['x86_64']) === null)).toEqual([]);
});
