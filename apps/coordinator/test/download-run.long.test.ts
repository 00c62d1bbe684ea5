import * as storage from '@circlet/storage';
import { temporaryFolder } from '@circlet/testing/folders';
import { afterEach, expect, it, vi } from 'vitest';
import { MANIFEST, TENSOR_FILES } from '../src/cluster/storage/bucket-layout.ts';
import * as checkpoints from '../src/cluster/storage/download-checkpoints.ts';
import { withLocalRuns } from '../src/cluster/storage/download-run.ts';

vi.mock(import('@circlet/storage'), async (original) => ({ ...(await original()) }));
afterEach(() => void vi.restoreAllMocks());

it.each([
  ['', false],
  ['/checkpoints/step-000001', true],
  ['/checkpoints/step-000002', false],
])('tells a resume from s3://runs/parent%s whether there is a later complete checkpoint', async (end, hasLaterStep) => {
  await using folder = await temporaryFolder();
  const filesOf = (step: number) => [...TENSOR_FILES, MANIFEST].map((file) => `checkpoints/step-00000${step}/${file}`);
  const objects = ['recipe.yaml', ...filesOf(1), ...filesOf(2), filesOf(3)[0]].map((name) => ({ name }));
  vi.spyOn(storage, 's3Folder').mockReturnValue({ list: () => Promise.resolve(objects), download: vi.fn() } as never);
  vi.spyOn(checkpoints, 'downloadCheckpoints').mockResolvedValue();
  const url = 's3://runs/parent';
  const { resumedBucket } = await withLocalRuns({ runs: folder.path, resume: url + end }, vi.fn());
  expect(resumedBucket).toEqual({ url, hasLaterStep });
});
