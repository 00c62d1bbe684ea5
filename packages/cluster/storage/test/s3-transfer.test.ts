import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { failure } from '@circlet/testing/matchers';
import { startMockS3 } from '@circlet/testing/mock-s3';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { s3Folder } from '../src/index.ts';

const MIB = 2 ** 20;
const UNAVAILABLE = failure('CIRCLET_STORAGE_UNAVAILABLE');

// Each pause before a retry takes 40 of the 60 s for retries, on the clock that the retries read.
const clock = vi.hoisted(() => ({ nowMs: 0 }));
vi.mock('node:timers/promises', () => ({ setTimeout: () => Promise.resolve((clock.nowMs += 40_000)) }));
afterEach(() => void vi.restoreAllMocks());

async function bucketOn(answer: (request: IncomingMessage, response: ServerResponse, body: Buffer) => unknown) {
  const environment = await startMockS3();
  const server = createServer(
    (request, response) =>
      void buffer(request).then(
        (body) => answer(request, response, body),
        () => undefined,
      ),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  vi.stubEnv('AWS_ENDPOINT_URL', `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  vi.spyOn(performance, 'now').mockImplementation(() => clock.nowMs);
  onTestFinished(() => {
    server.close().closeAllConnections();
    environment[Symbol.dispose]();
  });
  return { bucket: s3Folder('s3://bucket/run'), folder: environment.folder, path: join(environment.folder, 'file') };
}

/** A store whose answers break off after `pieceBytes`, once the client has written them. */
async function brokenDownload(
  versions: readonly Buffer[],
  pieceBytes: (attempt: number) => number,
  hasRanges = true,
  { etag, ...wholeHeaders }: Readonly<Record<string, string>> = {},
) {
  const firstBytes: number[] = [];
  const store = await bucketOn(async ({ headers }, response) => {
    const attempt = firstBytes.length;
    const version = Math.min(attempt, versions.length - 1);
    const content = versions[version] as Buffer;
    const first = hasRanges ? Number(/\d+/.exec(headers.range ?? '') ?? 0) : 0;
    const range = first > 0 && { 'content-range': `bytes ${first}-${content.length - 1}/${content.length}` };
    const end = first + pieceBytes(attempt);
    firstBytes.push(first);
    if (first >= content.length) return response.writeHead(416).end('<Error><Code>InvalidRange</Code></Error>');
    const common = { etag: etag ?? `"${version}"`, 'content-length': content.length - first };
    response.writeHead(range ? 206 : 200, { ...common, ...(range || wholeHeaders) });
    if (end >= content.length) return response.end(content.subarray(first));
    response.write(content.subarray(first, end));
    const partial = (): string =>
      join(store.folder, readdirSync(store.folder).find((name) => name.endsWith('.partial')) ?? '');
    await vi.waitFor(() => expect(readFileSync(partial()).length).toBe(end), { timeout: 60_000, interval: 2 });
    return response.destroy();
  });
  return { ...store, firstBytes };
}

it('goes on with a download where it broke off, however often that happens', async () => {
  const content = randomBytes(6_000);
  const { bucket, path, firstBytes } = await brokenDownload([content], () => 1_000);
  await bucket.download('file', path);
  expect([readFileSync(path).equals(content), firstBytes]).toEqual([true, [0, 1_000, 2_000, 3_000, 4_000, 5_000]]);
});

it.each([
  ['the object has changed', 2, true],
  ['the server ignores ranges', 1, false],
])('begins a download again if %s', async (_why, numVersions, hasRanges) => {
  const versions = Array.from({ length: numVersions }, () => randomBytes(6_000));
  const { bucket, path } = await brokenDownload(versions, (attempt) => (attempt === 0 ? 1_000 : Infinity), hasRanges);
  await bucket.download('file', path);
  expect(readFileSync(path).equals(versions.at(-1) as Buffer)).toBe(true);
});

it('begins a download again if the object has become shorter than the part that has arrived', async () => {
  const shorter = randomBytes(500);
  const { bucket, path } = await brokenDownload([randomBytes(6_000), shorter], () => 1_000);
  await bucket.download('file', path);
  expect(readFileSync(path).equals(shorter)).toBe(true);
});

// These are the published check values of the algorithms, for the text 123456789.
it.each([
  ['crc32', 'cbf43926'],
  ['crc32c', 'e3069283'],
  ['crc64nvme', 'ae8b14860a799888'],
  ['sha1', 'f7c3bc1d808e04732adf679965ccc34ca7ae3441'],
  ['sha256', '15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225'],
])('begins a resumed download again only if it fails the %s of its first answer', async (algorithm, hex) => {
  const headers = { [`x-amz-checksum-${algorithm}`]: Buffer.from(hex, 'hex').toString('base64'), etag: '"0"' };
  for (const [firstAnswer, expected] of [
    ['123456789', [0, 5]],
    ['1X3456789', [0, 5, 0]],
  ] as const) {
    const versions = [Buffer.from(firstAnswer), Buffer.from('123456789')];
    const store = await brokenDownload(versions, (attempt) => (attempt === 0 ? 5 : Infinity), true, headers);
    await store.bucket.download('file', store.path);
    expect([readFileSync(store.path, 'utf8'), store.firstBytes]).toEqual(['123456789', expected]);
  }
});

it('does not compare a resumed download with a checksum of the checksums of its parts', async () => {
  const headers = { 'x-amz-checksum-crc32': 'AAAAAA==-2' };
  const { bucket, path, firstBytes } = await brokenDownload([randomBytes(2_000)], () => 1_000, true, headers);
  await bucket.download('file', path);
  expect(firstBytes).toEqual([0, 1_000]);
});

it('gives up on a download that gets no further, and leaves no file', async () => {
  const { bucket, folder, path } = await brokenDownload([randomBytes(6_000)], () => 1_000, false);
  await expect(bucket.download('file', path)).rejects.toEqual(UNAVAILABLE);
  expect(readdirSync(folder).filter((name) => name.startsWith('file'))).toEqual([]);
});

/** Uploads six parts. `refuse` gets a part's number and how often it has arrived before, and returns a status. */
async function brokenUpload(refuse: (part: number, numBefore: number) => number | undefined) {
  const content = randomBytes(41 * MIB);
  const arrivals: number[] = [];
  const parts = new Map<number, Buffer>();
  const ends: unknown[] = [];
  const { bucket, path } = await bucketOn(({ url = '', method }, response, body) => {
    const part = Number(/partNumber=(\d+)/.exec(url)?.[1] ?? 0);
    if (url.includes('uploads')) return response.end('<Result><UploadId>id</UploadId></Result>');
    if (part === 0) ends.push(method);
    if (part === 0) return response.end('<Result></Result>');
    const status = refuse(part, arrivals.filter((other) => other === part).length);
    arrivals.push(part);
    if (status !== undefined)
      return response.writeHead(status).end(`<Error><Code>${status === 404 ? 'NoSuchUpload' : 'No'}</Code></Error>`);
    parts.set(part, body);
    return response.writeHead(200, { etag: '"part"' }).end();
  });
  writeFileSync(path, content);
  const error = await bucket.upload(path, 'file').catch((cause: unknown) => cause);
  const isWhole = Buffer.concat([...parts].toSorted(([a], [b]) => a - b).map(([, bytes]) => bytes)).equals(content);
  return { error, isWhole, ends, arrivals: arrivals.toSorted() };
}

it('sends only the failed parts of an upload again', async () => {
  const upload = await brokenUpload((part, numBefore) => (part % 3 === 0 && numBefore === 0 ? 503 : undefined));
  expect(upload).toEqual({ error: undefined, isWhole: true, ends: ['POST'], arrivals: [1, 2, 3, 3, 4, 5, 6, 6] });
});

it('begins an upload again that the store has lost', async () => {
  const upload = await brokenUpload((part, numBefore) => (part === 6 && numBefore === 0 ? 404 : undefined));
  expect(upload).toMatchObject({ error: undefined, isWhole: true, ends: ['DELETE', 'POST'] });
});

it.each([
  [503, UNAVAILABLE],
  [403, failure('CIRCLET_STORAGE_REFUSED')],
])('gives up and aborts an upload of which one part always gets %i', async (status, error) => {
  expect(await brokenUpload((part) => (part === 2 ? status : undefined))).toMatchObject({ error, ends: ['DELETE'] });
});
