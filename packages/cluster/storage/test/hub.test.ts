import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ownerTag } from '@circlet/common/shared-cache';
import { etagOf, type MockHub, originOf, startMockHub } from '@circlet/testing/mock-hub';
import undici from 'undici';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ModelCache } from '../src/hub/cache.ts';
import { hubSettings } from '../src/hub/settings.ts';
import { HubModel, hubUrlOf, parseHubUrl } from '../src/index.ts';

// Waits are recorded and cut short.
const waitsMs = vi.hoisted((): number[] => []);
vi.mock('node:timers/promises', () => ({
  setTimeout: (delayMs: number) => {
    waitsMs.push(delayMs);
    return new Promise((resolve) => setTimeout(resolve, 10));
  },
}));

const WEIGHTS = Buffer.from(Uint8Array.from({ length: 1_200_000 }, (_, i) => (i * 31) % 251));
const CONFIG = Buffer.from('{}\n');
const ETAG = etagOf('model.safetensors', WEIGHTS);
const COMMIT = 'a'.repeat(40);

let hub: MockHub;
let home: string;
let logged: string[];
beforeEach(async () => {
  hub = await startMockHub({ 'config.json': CONFIG, 'model.safetensors': WEIGHTS });
  home = mkdtempSync(join(tmpdir(), 'circlet-hub-'));
  logged = [];
  waitsMs.length = 0;
});
afterEach(async () => {
  await hub[Symbol.asyncDispose]();
  rmSync(home, { recursive: true });
});

function open(url = 'hf://acme/net', env: NodeJS.ProcessEnv = {}): HubModel {
  const timeouts = { HF_HUB_ETAG_TIMEOUT: '1500000000', HF_HUB_DOWNLOAD_TIMEOUT: '120' };
  return new HubModel(url, {
    log: (level) => logged.push(level),
    env: { HF_ENDPOINT: hub.endpoint, HF_HOME: home, ...timeouts, ...env },
  });
}
const cached = (...parts: string[]): string => join(home, 'hub', 'models--acme--net', ...parts);
const downloads = () => hub.requests.filter(({ server }) => server === 'cdn').map(({ request }) => request.headers);
const expectWeights = (path: string): void => expect(readFileSync(path).equals(WEIGHTS)).toBe(true);
function leavePartial(contents: Buffer, owner = ''): void {
  mkdirSync(cached('blobs'), { recursive: true });
  writeFileSync(cached('blobs', `${ETAG}${owner}.incomplete`), contents);
}

describe('HubModel', () => {
  it('stores files in the layout of huggingface_hub, and needs no request for a pinned name afterwards', async () => {
    const model = open();
    await model.fetchFile('config.json');
    hub.commit = 'b'.repeat(40);
    expect(await model.fetchFile('absent.json')).toBeNull();
    const path = await model.fetchWeights();
    expectWeights(path);
    expect([model.url, path]).toEqual([`hf://acme/net@${COMMIT}`, cached('snapshots', COMMIT, 'model.safetensors')]);
    expect(readlinkSync(path)).toBe(`../../blobs/${ETAG}`);
    // The first name is what `git hash-object` prints for the configuration.
    expect(readdirSync(cached('blobs')).toSorted()).toEqual(
      ['0967ef424bce6791893e9a57bb952f80fd536e93', ETAG].toSorted(),
    );
    expect(readFileSync(cached('refs', 'main'), 'utf8')).toBe(COMMIT);
    expect(logged).toEqual(['note', 'note']);

    hub.requests.length = 0;
    expect(await open(model.url).fetchWeights()).toBe(path);
    expect(await open(model.url).fetchFile('absent.json')).toBeNull();
    expect(await open('hf://acme/net', { HF_HUB_OFFLINE: 'yes' }).fetchWeights()).toBe(path);
    expect(hub.requests).toEqual([]);
  });

  it('follows a branch that has moved, without downloading the same contents again', async () => {
    await open().fetchWeights();
    hub.commit = 'b'.repeat(40);
    expect(await open().fetchWeights()).toBe(cached('snapshots', hub.commit, 'model.safetensors'));
    expect(downloads()).toHaveLength(1);
  });

  it('sends the token to the hub and not to the host of a redirect', async () => {
    writeFileSync(join(home, 'token'), 'stored\n');
    await open().fetchWeights();
    const seen = new Set(hub.requests.map(({ server, request }) => `${server} ${request.headers.authorization}`));
    expect(seen).toEqual(new Set(['hub Bearer stored', 'cdn undefined']));
  });

  it('downloads once for several concurrent callers', async () => {
    (await Promise.all([open(), open(), open()].map((model) => model.fetchWeights()))).forEach(expectWeights);
    expect(downloads()).toHaveLength(1);
  });

  it('gives each caller the whole file where flock does not keep them apart', async () => {
    const stalled = new Promise<() => void>((resolve) => {
      hub.intercept = (server, _, response) => {
        if (server !== 'cdn' || downloads().length > 1) return false;
        response.writeHead(200, { 'content-length': WEIGHTS.length }).write(WEIGHTS.subarray(0, 1000));
        resolve(() => response.end(WEIGHTS.subarray(1000)));
        return true;
      };
    });
    const first = open().fetchWeights();
    const finishFirst = await stalled;
    // The second caller then locks another file, as if it ran on another node.
    rmSync(join(home, 'hub', '.locks'), { recursive: true });
    expectWeights(await open().fetchWeights());
    finishFirst();
    expectWeights(await first);
    expect(downloads().map(({ range }) => range)).toEqual([undefined, undefined]);
    expect(readdirSync(cached('blobs'))).toEqual([ETAG]);
  });

  it.each([
    ['hub', { ratelimit: '"api";r=9;t=99, "resolvers";r=0;t=20', 'retry-after': '3' }, 21_000],
    ['cdn', { ratelimit: '"resolvers";r=9;t=99', 'retry-after': '280' }, 281_000],
    ['hub', { 'retry-after': 'Wed, 21 Oct 2015 07:28:00 GMT' }, 1_000],
    ['hub', {}, 2_000],
  ])('waits out a rate limit of the %s with %j', async (limited, headers, waitMs) => {
    hub.intercept = (server, _, response) =>
      server === limited && waitsMs.length === 0 && Boolean(response.writeHead(429, headers).end());
    expectWeights(await open().fetchWeights());
    expect(waitsMs).toEqual([waitMs]);
    expect(logged).toContain('warn');
  });

  it.each(['1', '86400'])('gives up on a rate limit that never ends, with Retry-After: %s', async (seconds) => {
    hub.intercept = (_, __, response) => Boolean(response.writeHead(429, { 'retry-after': seconds }).end());
    await expect(open().fetchWeights()).rejects.toMatchObject({
      code: 'CIRCLET_HUB_UNAVAILABLE',
      message: expect.stringContaining('HF_TOKEN') as string,
    });
    expect(waitsMs.filter((waitMs) => waitMs > 2_000)).toEqual([]);
  });

  it.each([
    ['an outage', 503, [250, 1_000, 3_000]],
    ['a rate limit', 429, [2_000, 5_000, 15_000, 40_000, 120_000, 120_000]],
  ])('gives up on %s after its pauses', async (_what, status, expected) => {
    hub.intercept = (server, _, response) => server === 'cdn' && Boolean(response.writeHead(status).end());
    await expect(open().fetchWeights()).rejects.toMatchObject({ code: 'CIRCLET_HUB_UNAVAILABLE' });
    expect(waitsMs).toEqual(expected);
  });

  it('follows ten redirects in each attempt', async () => {
    hub.intercept = (_, { url }, response) => Boolean(response.writeHead(302, { location: url }).end());
    await expect(open().fetchFile('config.json')).rejects.toThrow('redirects');
    expect(hub.requests).toHaveLength(11 * (waitsMs.length + 1));
  });

  it('stops reading a file that is larger than the hub has said', async () => {
    hub.intercept = (server, _, response) => {
      if (server === 'cdn') response.write(Buffer.alloc(WEIGHTS.length + 1));
      return server === 'cdn';
    };
    await expect(open().fetchWeights()).rejects.toMatchObject({ code: 'CIRCLET_HUB_CHECKSUM' });
  });

  it('limits each part of a request, and closes its connections', async () => {
    const { EnvHttpProxyAgent } = undici;
    using Agent = vi.spyOn(undici, 'EnvHttpProxyAgent').mockImplementation(function (options) {
      return new EnvHttpProxyAgent(options);
    });
    await open().fetchWeights();
    const limits = { connectTimeout: 120_000, headersTimeout: 120_000, bodyTimeout: 120_000 };
    expect(Agent.mock.lastCall?.[0]).toMatchObject(limits);
    expect(Agent.mock.results.at(-1)?.value).toMatchObject({ destroyed: true });
  });

  it('fetches every shard of sharded weights, and finds them again offline', async () => {
    const index = Buffer.from(JSON.stringify({ weight_map: { a: '1.safetensors', b: '2.safetensors' } }));
    const files: Record<string, Buffer> = { 'model.safetensors.index.json': index, '1.safetensors': CONFIG };
    await using sharded = await startMockHub(files);
    const fetch = (env = {}) => open(undefined, { HF_ENDPOINT: sharded.endpoint, ...env }).fetchWeights();
    await expect(fetch()).rejects.toThrow('2.safetensors');
    files['2.safetensors'] = WEIGHTS;
    sharded.commit = 'b'.repeat(40);
    const path = await fetch();
    expect(path).toBe(cached('snapshots', sharded.commit, 'model.safetensors.index.json'));
    expectWeights(join(path, '../2.safetensors'));
    expect(await fetch({ HF_HUB_OFFLINE: '1' })).toBe(path);
  });

  it('resumes after a stalled connection', async () => {
    hub.intercept = (server, _, response) => {
      if (server !== 'cdn' || downloads().length > 1) return false;
      response.writeHead(200, { 'content-length': WEIGHTS.length }).write(WEIGHTS.subarray(0, 1000));
      return true;
    };
    expectWeights(await open(undefined, { HF_HUB_DOWNLOAD_TIMEOUT: '1' }).fetchWeights());
    expect(downloads().at(-1)?.range).toBe('bytes=1000-');
  });

  it.each([
    ['resumes', WEIGHTS.subarray(0, 500), ['bytes=500-']],
    ['discards', Buffer.alloc(500, 1), ['bytes=500-', undefined]],
  ])('%s the partial file of a killed process', async (_, partial, ranges) => {
    // Linux allows no process ID above 2^22.
    leavePartial(partial, `.${ownerTag().replace(`-${process.pid}-`, `-${2 ** 23}-`)}`);
    expectWeights(await open().fetchWeights());
    expect(downloads().map(({ range }) => range)).toEqual(ranges);
  });

  it('starts over when the server ignores the range', async () => {
    leavePartial(WEIGHTS.subarray(0, 500));
    hub.intercept = (server, _, response) => server === 'cdn' && Boolean(response.end(WEIGHTS));
    expectWeights(await open().fetchWeights());
    expect(downloads()).toHaveLength(1);
  });

  it('starts over when the server refuses the range', async () => {
    leavePartial(WEIGHTS.subarray(0, 500));
    hub.intercept = (_, { headers }, response) => headers.range !== undefined && Boolean(response.writeHead(416).end());
    expectWeights(await open().fetchWeights());
  });

  it('touches its partial file only during the download', async () => {
    using setInterval = vi.spyOn(globalThis, 'setInterval');
    using clearInterval = vi.spyOn(globalThis, 'clearInterval');
    await new ModelCache(home, 'acme/net').add(
      { commit: COMMIT, file: 'config.json', etag: ETAG },
      (partial) => Promise.resolve(writeFileSync(partial, CONFIG)),
      vi.fn(),
    );
    expect(clearInterval.mock.calls).toEqual([[setInterval.mock.results[0]?.value]]);
  });

  it('keeps no file with a wrong checksum', async () => {
    hub.intercept = (server, _, response) => server === 'cdn' && Boolean(response.end(Buffer.alloc(WEIGHTS.length)));
    await expect(open().fetchWeights()).rejects.toMatchObject({ code: 'CIRCLET_HUB_CHECKSUM' });
    expect(readdirSync(cached('blobs'))).toEqual([]);
    expect(existsSync(cached('refs'))).toBe(false);
  });

  it('uses the cache with a warning during an outage, and fails without it', async () => {
    const path = await open().fetchWeights();
    hub.intercept = (_, __, response) => Boolean(response.writeHead(503).end());
    expect(await open().fetchWeights()).toBe(path);
    expect(logged.at(-1)).toBe('warn');
    await expect(open().fetchFile('config.json')).rejects.toMatchObject({ code: 'CIRCLET_HUB_UNAVAILABLE' });
  });

  it.each([
    ['hf://acme/net', { HF_HUB_OFFLINE: '1' }, 'CIRCLET_HUB_OFFLINE', 'models--acme--net'],
    ['hf://acme/other', {}, 'CIRCLET_HUB_NOT_FOUND', 'HF_TOKEN'],
    ['hf://acme/net@v2', {}, 'CIRCLET_HUB_NOT_FOUND', 'RevisionNotFound'],
  ])('refuses %s with %j', async (url, env, code, named) => {
    await expect(open(url, env).fetchWeights()).rejects.toMatchObject({
      code,
      message: expect.stringContaining(named) as string,
    });
  });

  it('downloads into a temporary folder what its cache cannot take, beside the files that the cache has', async () => {
    vi.stubEnv('TMPDIR', home);
    onTestFinished(() => void vi.unstubAllEnvs());
    await open().fetchFile('config.json');
    rmSync(join(home, 'hub/.locks'), { recursive: true });
    writeFileSync(join(home, 'hub/.locks'), '');
    const path = await open().fetchWeights();
    expectWeights(path);
    expect(readFileSync(join(path, '../config.json'))).toEqual(CONFIG);
    expect(await open().fetchWeights()).toBe(path);
    expect(downloads()).toHaveLength(1);

    const spare = path.slice(0, path.indexOf('models--') - 1);
    rmSync(spare, { recursive: true });
    writeFileSync(spare, '');
    await expect(open().fetchWeights()).rejects.toMatchObject({ code: 'CIRCLET_HUB_CACHE' });
  });

  it('goes through the proxy, except for the hosts of NO_PROXY', async () => {
    const asked = new Set<string>();
    const proxy = createServer(({ url = '', method, headers }, response) => {
      asked.add(new URL(url).port);
      request(url, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      ).end();
    }).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    const { host, port } = new URL(hub.endpoint);
    expectWeights(await open(undefined, { HTTP_PROXY: originOf(proxy), NO_PROXY: host }).fetchWeights());
    proxy.close();
    expect(asked.size).toBe(1);
    expect(asked).not.toContain(port);
  });
});

it('reads the variables with the precedence of huggingface_hub', () => {
  const env = { XDG_CACHE_HOME: home };
  expect(hubSettings(env)).toMatchObject({
    cache: join(home, 'huggingface/hub'),
    token: null,
    downloadTimeoutMs: 10_000,
  });
  expect(hubSettings({ ...env, HF_HOME: '$XDG_CACHE_HOME/hf' }).cache).toBe(join(home, 'hf/hub'));
  expect(hubSettings({ ...env, HF_HUB_CACHE: '/a', HUGGINGFACE_HUB_CACHE: '/b' }).cache).toBe('/a');
  expect(hubSettings({ ...env, HF_TOKEN: 'a', HUGGING_FACE_HUB_TOKEN: 'b' }).token).toBe('a');
  expect(hubSettings({ ...env, HF_TOKEN: 'a', HF_HUB_DISABLE_IMPLICIT_TOKEN: '1' }).token).toBeNull();
  expect(() => hubSettings({ ...env, HF_HUB_ETAG_TIMEOUT: 'long' })).toThrow('HF_HUB_ETAG_TIMEOUT');
});

it('distinguishes model names from paths', () => {
  expect(hubUrlOf('timm/resnet18.a1_in1k')).toBe('hf://timm/resnet18.a1_in1k');
  const paths = [
    'runs/latest',
    'mine/r50.pth',
    './a/b',
    '/a/b',
    '~/a',
    'a/b/c',
    'a',
    `${readdirSync('.').find((name) => /^\w+$/.test(name))}/typo`,
  ];
  expect(paths.filter((path) => hubUrlOf(path) !== null)).toEqual([]);
  expect(parseHubUrl('hf://a/b@refs/pr/1')).toEqual({ repo: 'a/b', revision: 'refs/pr/1' });
  for (const url of ['hf://a', 'hf://a/b/c', 'hf://a/b@', 'hf://a/b@../x', 'hf://a--b/c'])
    expect(() => parseHubUrl(url)).toThrow(url);
});
