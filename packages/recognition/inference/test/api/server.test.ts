import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders, request } from 'node:http';
import { IndexUnavailableError } from '@circlet/index';
import { allowedOrigins } from '@circlet/security';
import { expect, it } from 'vitest';
import * as z from 'zod';
import { batcher } from '../../src/batcher.ts';
import { endpoint } from '../../src/api/endpoints.ts';
import { apiMetrics } from '../../src/api/instruments.ts';
import { type ApiServer, type ApiServerOptions, startApiServer } from '../../src/api/server.ts';

const LOOPBACK = { host: '127.0.0.1', port: 0, token: null, tls: null };

/** Its one endpoint echoes what was parsed. */
function startEcho(options: Partial<ApiServerOptions> = {}): Promise<ApiServer> {
  const echo = endpoint({
    ...({ method: 'post', path: '/echo', name: 'echo', summary: '', response: z.object({}), dimension: 2 } as const),
    options: z.object({ k: z.int().optional(), label: z.string().optional() }),
    answer: ({ images, vectors, options: given }) =>
      Promise.resolve({ images: [...images.map(String), ...vectors.map((vector) => [...vector])], ...given }),
  });
  const limits = { maxQueue: 3, maxBodyBytes: 1_000, bodyTimeoutMs: 60_000 };
  const pages = { describe: () => Promise.resolve({}), homePage: '<p>', origins: { readers: [], writers: [] } };
  return startApiServer([echo, { ...echo, path: '/write', isWrite: true }], {
    owner: { token: 'the-token-of-the-owner', file: '' },
    ...{ access: LOOPBACK, metrics: apiMetrics(), onFailure: () => undefined, pingIndex: () => Promise.resolve() },
    ...{ ...pages, ...limits, ...options },
  });
}

function post({ origin }: ApiServer, body: string | FormData, headers: Record<string, string> = {}): Promise<Response> {
  return fetch(`${origin}/echo`, { method: 'POST', body, headers });
}

/** Sends only the headers. */
function begin({ origin }: ApiServer, headers: OutgoingHttpHeaders): ClientRequest {
  const begun = request(`${origin}/echo`, { method: 'POST', headers, agent: false }).on('error', () => undefined);
  begun.flushHeaders();
  return begun;
}

async function responseOf(begun: ClientRequest): Promise<IncomingMessage> {
  const [response] = (await once(begun, 'response')) as [IncomingMessage];
  begun.destroy();
  return response;
}

async function admitted(server: ApiServer): Promise<ClientRequest> {
  const begun = begin(server, { 'content-length': 1, expect: '100-continue' });
  await once(begun, 'continue');
  return begun;
}

it('reads a raw body, a form and JSON', async () => {
  await using server = await startEcho();
  const form = new FormData();
  form.append('a', new Blob(['one\r\n--']), 'a.jpg');
  form.append('k', '2');
  form.append('image', 'two');
  const json = JSON.stringify({ images: [btoa('one\r\n--'), `data:image/png;base64,${btoa('two')}`], k: 2 });
  expect(await (await post(server, 'one')).json()).toEqual({ images: ['one'] });
  for (const body of [form, json])
    expect(await (await post(server, body)).json()).toEqual({ images: ['one\r\n--', 'two'], k: 2 });
});

it('logs why the index fails, and does not tell the client where that is', async () => {
  const failure = new IndexUnavailableError('Cannot use postgres://shop@db.internal');
  const logged: unknown[] = [];
  await using server = await startEcho({
    describe: () => Promise.reject(failure),
    onFailure: (error) => logged.push(error),
  });
  const response = await fetch(server.origin);
  expect([response.status, logged]).toEqual([503, [failure]]);
  expect(await response.json()).toEqual({
    error: { code: failure.code, message: expect.not.stringContaining('db.internal') as string },
  });
});

it('scales vectors to length 1, and reads text as the type that an option has', async () => {
  await using server = await startEcho();
  const body = JSON.stringify({
    vectors: [
      [0, 5],
      [-2, 0],
    ],
    k: '3',
    label: '007',
  });
  expect(await (await post(server, body)).json()).toEqual({
    images: [
      [0, 1],
      [-1, 0],
    ],
    k: 3,
    label: '007',
  });
});

it.each<[string, string, number, Record<string, string>?]>([
  ['no body', '', 400],
  ['broken JSON', '{"image"', 400],
  ['a path', '{"path": "photo.jpg"}', 400],
  ['a URL', '{"image": "http://127.0.0.1/photo.jpg"}', 400],
  ['a vector of another length', '{"vector": [1]}', 400],
  ['a vector of zeros', '{"vector": [0, 0]}', 400],
  ['a vector beside an image', '{"vector": [0, 1], "image": "eA=="}', 400],
  ['an option of another type', '{"image": "eA==", "k": "many"}', 400],
  ['too many images', '{"images": ["", "", "", ""]}', 413],
  ['deep JSON', `{"image": ${'['.repeat(500)}`, 413],
  ['a large body', 'x'.repeat(2 ** 22), 413],
  ['a form that is cut off', '--b\r\n\r\nx', 400, { 'content-type': 'multipart/form-data; boundary=b' }],
  ['a compressed body', 'x', 415, { 'content-encoding': 'gzip' }],
  ['another origin', 'x', 403, { origin: 'http://other.example' }],
])('refuses %s', async (_name, body, status, headers) => {
  await using server = await startEcho();
  const response = await post(server, body, headers);
  expect(response.status).toBe(status);
  expect(await response.text()).toContain('"code":"CIRCLET_API_');
});

it('refuses by the headers alone, and a chunked body as soon as it is too large', async () => {
  await using server = await startEcho();
  expect((await responseOf(begin(server, { 'content-length': 1e9 }))).statusCode).toBe(413);
  expect((await responseOf(begin(server, { host: 'other.example' }))).statusCode).toBe(401);
  const chunked = begin(server, {});
  chunked.write('x'.repeat(1_001));
  expect((await responseOf(chunked)).statusCode).toBe(413);
});

it('times out a slow body and frees its queue slot', async () => {
  await using server = await startEcho({ bodyTimeoutMs: 20, maxQueue: 1 });
  for (let n = 0; n < 2; n++) expect((await responseOf(begin(server, { 'content-length': 9 }))).statusCode).toBe(408);
});

it('needs the token for everything but /health and the description', async () => {
  await using server = await startEcho({ access: { ...LOOPBACK, token: 'a-token-for-this-test' } });
  const responses = await Promise.all([
    post(server, 'x'),
    fetch(`${server.origin}/metrics`),
    fetch(`${server.origin}/health`),
    fetch(`${server.origin}/openapi.json`),
    post(server, 'x', { authorization: 'Bearer a-token-for-this-test' }),
  ]);
  expect(responses.map(({ status }) => status)).toEqual([401, 401, 200, 200, 200]);
});

it('lets a read-only token change nothing', async () => {
  const [token, readToken] = ['a-token-for-this-test', 'a-token-that-only-reads'];
  await using server = await startEcho({ access: { ...LOOPBACK, token }, readToken });
  const status = async (path: string, bearer: string): Promise<number> =>
    (await fetch(server.origin + path, { method: 'POST', body: 'x', headers: { authorization: `Bearer ${bearer}` } }))
      .status;
  expect([await status('/echo', readToken), await status('/write', readToken)]).toEqual([200, 403]);
  expect([await status('/write', token), await status('/echo', 'another-token-altogether')]).toEqual([200, 401]);
});

it('lets named origins read, and only write origins change anything', async () => {
  const token = 'a-token-for-this-test';
  const flags = { allowOrigin: ['http://reader.example:80/'], allowWriteOrigin: ['https://writer.example'] };
  await using server = await startEcho({ access: { ...LOOPBACK, token }, origins: allowedOrigins(flags, token) });
  const call = async (origin: string, method: string, path: string): Promise<string> => {
    const init = method === 'POST' && { body: 'x', headers: { origin, authorization: `Bearer ${token}` } };
    const { status, headers } = await fetch(server.origin + path, { method, headers: { origin }, ...init });
    return `${status}${headers.get('access-control-allow-origin') === origin ? ' shared' : ''}`;
  };
  const answers = (origin: string): Promise<string[]> =>
    Promise.all([
      call(origin, 'OPTIONS', '/echo'),
      call(origin, 'GET', '/'),
      call(origin, 'POST', '/echo'),
      call(origin, 'POST', '/write'),
    ]);
  expect(await answers('http://reader.example')).toEqual(['204 shared', '401 shared', '200 shared', '403 shared']);
  expect(await answers('https://writer.example')).toEqual(['204 shared', '401 shared', '200 shared', '200 shared']);
  for (const other of ['http://writer.example', 'http://reader.example:81', 'http://reader.example.org', 'null']) {
    expect(await answers(other), other).toEqual(['403', '401', '403', '403']);
  }
});

it.each([
  [{ allowOrigin: ['shop.example'] }, 'token'],
  [{ allowOrigin: ['https://shop.example/app'] }, 'token'],
  [{ allowOrigin: ['https://*.shop.example'] }, 'token'],
  [{ allowOrigin: ['null'] }, 'token'],
  [{ allowWriteOrigin: ['*'] }, 'token'],
  [{ allowOrigin: ['*'] }, null],
  [{ allowWriteOrigin: ['https://shop.example'] }, null],
])('refuses the flags %j with the token %s', (flags, token) => {
  expect(() => allowedOrigins(flags, token)).toThrow(expect.objectContaining({ code: 'CIRCLET_SECURITY_PAGE' }));
});

it('is unhealthy while its index fails or hangs, and logs an outage once', async () => {
  const failure = new IndexUnavailableError('Cannot use postgres://shop@db.internal');
  const logged: unknown[] = [];
  let ping = (): Promise<unknown> => Promise.reject(failure);
  await using server = await startEcho({ pingIndex: () => ping(), onFailure: (error) => logged.push(error) });
  const health = async (): Promise<unknown[]> => {
    const response = await fetch(`${server.origin}/health`);
    return [response.status, await response.json()];
  };
  const down = [503, { status: 'index-unavailable' }];
  expect([await health(), await health(), logged]).toEqual([down, down, [failure]]);
  ping = () => Promise.resolve();
  expect(await health()).toEqual([200, { status: 'ok' }]);
  let numQueries = 0;
  ping = () => new Promise(() => numQueries++);
  expect([await Promise.all([health(), health()]), numQueries]).toEqual([[down, down], 1]);
});

it('answers 503 while it is full or stopping, and finishes what it has accepted', async () => {
  const server = await startEcho({ maxQueue: 2 });
  const [first, second] = [await admitted(server), await admitted(server)];
  const refused = await post(server, 'x');
  expect([refused.status, refused.headers.get('retry-after')]).toEqual([503, '1']);
  expect((await responseOf(first.end('x'))).statusCode).toBe(200);
  const stopped = server[Symbol.asyncDispose]();
  expect([(await post(server, 'x')).status, (await fetch(`${server.origin}/health`)).status]).toEqual([503, 503]);
  expect((await responseOf(second.end('x'))).statusCode).toBe(200);
  await stopped;
});

it('batches waiting inputs, and skips aborted ones', async () => {
  const batches: (readonly number[])[] = [];
  const double = batcher([4, 1], (inputs: readonly number[]) => {
    batches.push(inputs);
    return Promise.resolve(inputs.map((input) => 2 * input));
  });
  const signalOf = (input: number): AbortSignal => (input === 2 ? AbortSignal.abort() : new AbortController().signal);
  const outputs = await Promise.all(
    [1, 2, 3, 4, 5, 6].map((input) => double(input, signalOf(input)).catch(() => null)),
  );
  expect(outputs).toEqual([2, null, 6, 8, 10, 12]);
  expect(batches).toEqual([[1, 3, 4, 5], [6]]);
});
