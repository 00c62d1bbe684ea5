import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { openDataset, prepareDataset } from '@circlet/data';
import { s3Folder } from '@circlet/storage';
import { afterAll, afterEach, beforeAll, beforeEach, vi } from 'vitest';
import { type Place, temporaryPlace } from '../../e2e/support/place.ts';
import { BUCKET, type S3Server, startS3Server } from './s3-server.ts';

export let server: S3Server;
export let place: Place;

/** Starts `server` for the calling suite, and gives each test a new `place`. */
export function useBucket(): void {
  beforeAll(async () => {
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', 'true');
    server = await startS3Server();
  });
  afterAll(() => server[Symbol.asyncDispose]());
  beforeEach(() => {
    place = temporaryPlace();
    server.isCut = () => false;
    server.requests.length = 0;
    vi.stubEnv('AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED', undefined);
    // Programs inherit these.
    Object.entries({ ...server.env, CIRCLET_S3_RETRY_SECONDS: '0' }).forEach(([name, value]) =>
      vi.stubEnv(name, value),
    );
  });
  afterEach(() => {
    vi.unstubAllEnvs();
    place[Symbol.dispose]();
  });
}

export const url = (key: string): string => `s3://${BUCKET}/${key}`;
export const namesAt = async (key: string): Promise<string[]> =>
  (await s3Folder(url(key)).list()).map(({ name }) => name);
export const numRequests = (pattern: RegExp): number => server.requests.filter((line) => pattern.test(line)).length;
export const useOwnCache = (): string => {
  vi.stubEnv('XDG_CACHE_HOME', join(place.path, 'cache'));
  return join(place.path, 'cache');
};
export const filesBelow = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(path).isFile());

export async function uploadPrepared(key: string): Promise<string> {
  const out = join(place.path, 'prepared');
  await using source = await openDataset(place.data);
  await prepareDataset(source, { folder: out });
  for (const name of readdirSync(out)) await server.put(`${key}/${name}`, readFileSync(join(out, name)));
  return out;
}
