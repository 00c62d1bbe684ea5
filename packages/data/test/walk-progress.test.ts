import { join } from 'node:path';
import { tar } from '@circlet/testing/tar';
import { expect, it } from 'vitest';
import { imageRecord, recordIo } from '../src/formats/synthetic/write-record-io.ts';
import { openDataset } from '../src/index.ts';
import { tempFolder } from './support/files.ts';
import { flatGrey } from './support/images.ts';

const shard = tar([
  { name: 'a.cls', data: '1' },
  { name: 'a.pgm', data: flatGrey(1) },
]);
const { file: records } = recordIo([imageRecord([1], 1, flatGrey(1))]);

it.each([
  ['webdataset', 'tar', shard],
  ['recordio', 'rec', records],
] as const)('reports the progress of scanning files of kind %s', async (kind, ending, file) => {
  await using folder = await tempFolder();
  for (const name of ['0', '1', '2']) await folder.write(`set/${name}.${ending}`, file);
  const told: number[] = [];
  await openDataset(join(folder.path, 'set'), { kind, onProgress: (numDone, numAll) => told.push(numDone / numAll) });
  expect(told).toHaveLength(3);
  told.forEach((share, index) => {
    expect(share).toBeGreaterThan(index / 3);
    expect(share).toBeLessThanOrEqual((index + 1) / 3);
  });
});
