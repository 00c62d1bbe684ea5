import { randomBytes } from 'node:crypto';
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { type ImageDataset, imageLoader, openDataset } from '@circlet/data';
import { openCachedFolder, s3Folder } from '@circlet/storage';
import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, vi } from 'vitest';
import { circlet } from '../e2e/support/program.ts';
import { lastJson, run } from '../e2e/support/runs.ts';
import {
  filesBelow,
  namesAt,
  numRequests,
  place,
  server,
  uploadPrepared,
  url,
  useBucket,
  useOwnCache,
} from './support/bucket.ts';
import { hasWeed, WITHOUT_WEED } from './support/s3-server.ts';

describe.skipIf(!hasWeed)(`reading from S3${WITHOUT_WEED}`, () => {
  useBucket();

  it('lists more objects than one page holds, and none of a neighbouring prefix', async () => {
    const names = Array.from({ length: 1_050 }, (_, index) => `object-${String(index).padStart(4, '0')}`);
    for (let first = 0; first < names.length; first += 25) {
      await Promise.all(names.slice(first, first + 25).map((name) => server.put(`many/${name}`, 'x')));
    }
    await server.put('many-more/other', 'x');
    expect(await namesAt('many')).toEqual(names);
    expect(numRequests(/continuation-token=/)).toBe(1);
  });

  it('says what is wrong with the credentials, the bucket or the endpoint', async () => {
    await expect(s3Folder('s3://absent/run').list()).rejects.toEqual(
      failure('CIRCLET_STORAGE_REFUSED', 'NoSuchBucket'),
    );
    server.isCut = () => true;
    await expect(namesAt('run')).rejects.toEqual(failure('CIRCLET_STORAGE_UNAVAILABLE', url('run')));
    server.isCut = () => false;
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'wrong');
    await expect(namesAt('run')).rejects.toEqual(failure('CIRCLET_STORAGE_REFUSED', 403));
    vi.stubEnv('AWS_ACCESS_KEY_ID', undefined);
    await expect(namesAt('run')).rejects.toEqual(failure('CIRCLET_STORAGE_REFUSED', 'credentials'));
  });

  it('reads ranges through a cache that stays within its limit, over all data sets', async () => {
    const cache = useOwnCache();
    vi.stubEnv('CIRCLET_S3_CACHE_GB', '0.001');
    const content = randomBytes(3_000_000);
    const offsets = Array.from({ length: 30 }, (_, index) => index * 100_000);
    for (const key of ['ranges/a', 'ranges/b']) {
      await server.put(`${key}/shard`, content);
      const folder = await openCachedFolder(url(key), { isCopied: () => false, isRanged: () => true });
      const epoch = async (): Promise<Buffer> =>
        Buffer.concat(await Promise.all(offsets.map((offset) => folder.read('shard', offset, 100_000))));
      expect((await epoch()).equals(content)).toBe(true);
      server.requests.length = 0;
      expect((await epoch()).equals(content)).toBe(true);
      // Three blocks of 256 KiB fit, and they hold seven of the ranges.
      expect(server.requests).toHaveLength(23);
      expect(filesBelow(cache).reduce((sum, path) => sum + statSync(path).size, 0)).toBeLessThanOrEqual(1e6);
    }
  });

  it.each(['0', '1'])('gives the batches and names of the local prepared set, with a cache of %s GB', async (size) => {
    const cache = useOwnCache();
    vi.stubEnv('CIRCLET_S3_CACHE_GB', size);
    await using local = await openDataset(await uploadPrepared('set'));
    await using remote = await openDataset(url('set'));
    const load = async (dataset: ImageDataset) => {
      await using loader = imageLoader(dataset, { shape: { height: 8, width: 8, channels: 1 }, seed: 1 });
      const batch = await loader.load({ items: Int32Array.from(dataset.items.keys()), augment: null });
      return { batch, skipped: loader.skipped };
    };
    const expected = await load(local);
    expect(await load(remote)).toEqual(expected);
    expect(remote.fingerprint).toBe(local.fingerprint);
    // The thread that reads names copies the environment when it starts.
    vi.stubEnv('AWS_ENDPOINT_URL', server.directEndpoint);
    expect(remote.items.map(({ id }) => id)).toEqual(local.items.map(({ id }) => id));
    // A damaged cache is no corrupt image, and neither is an outage.
    for (const block of filesBelow(cache).filter((path) => path.includes('/blocks/'))) {
      writeFileSync(block, Buffer.alloc(statSync(block).size));
    }
    expect(await load(remote)).toEqual(expected);
    rmSync(cache, { recursive: true });
    server.isCut = () => true;
    await expect(load(remote)).rejects.toEqual(failure('CIRCLET_DATA_STORAGE'));
  });

  it('prepares from the bucket through a brief outage, and stores nothing of a lasting one', async () => {
    useOwnCache();
    vi.stubEnv('CIRCLET_S3_CACHE_GB', '0');
    await uploadPrepared('outage');
    const args = ['prepare', `--data=${url('outage')}`, '--out=copy', '--json'];
    server.isCut = (line) => line.includes('.crec');
    await using failed = circlet(args, { cwd: place.path });
    expect((await failed.ended).code, failed.output).toBe(1);
    vi.stubEnv('CIRCLET_S3_RETRY_SECONDS', '600');
    // The SDK's own retries would hide so short an outage from Circlet.
    vi.stubEnv('AWS_MAX_ATTEMPTS', '1');
    let numCut = 0;
    server.isCut = (line) => line.includes('.crec') && ++numCut <= 8;
    expect(lastJson(await run(place, args))).toMatchObject({ images: 48, broken: 0 });
    expect(numCut).toBeGreaterThan(8);
  });
});
