// Uses the places outside a run's folder that a tiny run does not, and fails if one of them gives a wrong result.
// usage: node use-caches.mjs WORKSPACE
import assert from 'node:assert/strict';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const [workspace] = process.argv.slice(2);
const load = (project, file = 'index') => import(join(workspace, project, 'dist', `${file}.js`));
const read = (...path) => readFileSync(join(...path), 'utf8');

const { defaultCacheDir, openDataset } = await load('packages/data');
const parquet = await openDataset(join(workspace, 'packages/data/test/golden/hub-parquet'));
assert.match(read(parquet.locate(0).path), /^P/);

const { cachedValue } = await load('packages/data', 'core/cache-entry');
const index = { path: join(defaultCacheDir(), 'a.index'), build: async () => 7, isWorthKeeping: () => true };
assert.equal(await cachedValue(index), 7);

const { faceCache } = await load('packages/data', 'faces/face-cache');
const faces = faceCache(defaultCacheDir(), 'abc');
assert(await faces.claim(['abc'], async () => faces.set('abc', { numFaces: 0, landmarks: [] })));

const { cachedChoice } = await load('packages/runtime/tensorflow', 'winograd/choose-algorithm');
assert.equal(
  cachedChoice(join(defaultCacheDir(), '../tensorflow/choice'), () => 'direct'),
  null,
);

const { HubModel, openCachedFolder } = await load('packages/cluster/storage');
assert.equal(read(await new HubModel('hf://acme/net', { log: () => undefined }).fetchWeights()), 'weights');
const bucket = await openCachedFolder('s3://bucket/set', { isCopied: () => true, isRanged: () => false });
assert.equal(read(bucket.path, 'a'), 'object');

const { intoStaging } = await load('packages/runtime/checkpoint', 'transfer/file-transfer');
await intoStaging(async (folder) => writeFileSync(join(folder, 'checkpoint'), 'weights'));

const { keepTokenFile } = await load('apps/coordinator', 'cluster/security/token-file');
const token = keepTokenFile({ address: 'tcp://a:1', token: () => 'token', everyMs: 1_000, warn: console.error });
assert.deepEqual([read(token.path), statSync(token.path).mode & 0o777], ['token\n', 0o600]);
