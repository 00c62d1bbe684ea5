import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { writeSafetensors } from '@circlet/checkpoint';
import { locateModel } from '@circlet/checkpoint/internal';
import { startMockS3 } from '@circlet/testing/mock-s3';
import { expect, it, vi } from 'vitest';
import { MANIFEST, TENSOR_FILES } from '../src/cluster/storage/bucket-layout.ts';
import * as checkpoints from '../src/cluster/storage/download-checkpoints.ts';
import { localModel, withLocalRuns } from '../src/cluster/storage/download-run.ts';

it.each([
  ['', false],
  ['/checkpoints/step-000001', true],
  ['/checkpoints/step-000002', false],
])('tells a resume from s3://runs/parent%s whether there is a later complete checkpoint', async (end, hasLaterStep) => {
  using s3 = await startMockS3();
  using _download = vi.spyOn(checkpoints, 'downloadCheckpoints').mockResolvedValue();
  const filesOf = (step: number) => [...TENSOR_FILES, MANIFEST].map((file) => `checkpoints/step-00000${step}/${file}`);
  const names = ['recipe.yaml', ...filesOf(1), ...filesOf(2), filesOf(3)[0]];
  const contents = names.map((name) => `<Contents><Key>parent/${name}</Key></Contents>`);
  // The store cannot list its objects, so the listing is stored as the bucket's own path.
  s3.objects.set('/runs/', `<ListBucketResult>${contents.join('')}</ListBucketResult>`);
  s3.objects.set('/runs/parent/recipe.yaml', 'name: parent');
  const url = 's3://runs/parent';
  const { resumedBucket } = await withLocalRuns({ runs: s3.folder, resume: url + end }, vi.fn());
  expect(resumedBucket).toEqual({ url, hasLaterStep });
});

it('downloads the checkpoint of a run that has trained on since its model', async () => {
  using s3 = await startMockS3();
  vi.stubEnv('XDG_CACHE_HOME', s3.folder);
  const model = join(s3.folder, 'model');
  await writeSafetensors(model, new Map(), { step: '1' });
  const files = {
    'recipe.yaml': 'name: parent',
    'model.safetensors': readFileSync(model, 'utf8'),
    'checkpoints/latest': 'step-000002',
    ...Object.fromEntries([...TENSOR_FILES, MANIFEST].map((file) => [`checkpoints/step-000002/${file}`, '{}'])),
  };
  const contents = Object.keys(files).map((name) => `<Contents><Key>parent/${name}</Key></Contents>`);
  s3.objects.set('/runs/', `<ListBucketResult>${contents.join('')}</ListBucketResult>`);
  for (const [name, text] of Object.entries(files)) s3.objects.set(`/runs/parent/${name}`, text);
  const { source, path } = locateModel(await localModel('s3://runs/parent'));
  expect([basename(source), existsSync(path)]).toEqual(['step-000002', true]);
});
