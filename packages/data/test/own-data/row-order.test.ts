import { join } from 'node:path';
import { expect, it } from 'vitest';
import { holdOut, openDataset, type ReaderVersion } from '../../src/index.ts';
import { tree } from '../support/trees.ts';

const LABELS = ['2', '10', '1a', '3', '20', '2b', '4', '30', '3c', '5', '40', '4d'];
const ROWS = LABELS.flatMap((label) => [0, 1, 2, 3].map((shot) => [`${label}_${shot}.png`, label] as const));

async function read(rows: typeof ROWS, readerVersion: ReaderVersion) {
  const table = `path,label\n${rows.map((row) => row.join()).join('\n')}`;
  await using folder = await tree(
    ROWS.map(([path]) => path),
    { 'labels.csv': table },
  );
  const dataset = await openDataset(join(folder.path, 'labels.csv'), { readerVersion });
  const heldOut = (['class', 'image'] as const).map((unseenBy) => {
    const { unseen } = holdOut(dataset, { unseenEvery: 2, unseenBy, readerVersion }, 'test');
    return unseen?.items.map(({ id }) => id).sort();
  });
  return { classes: dataset.classes, heldOut };
}

it('gives the same classes and splits for rows in any order', async () => {
  const first = await read(ROWS, 5);
  expect(first.classes).toEqual(['2', '3', '4', '5', '10', '20', '30', '40', '1a', '2b', '3c', '4d']);
  for (const rows of [ROWS.toReversed(), ROWS.toSorted()]) expect(await read(rows, 5)).toEqual(first);
});

it('keeps the order that a stored run had', async () => {
  const { classes, heldOut } = await read(ROWS.toReversed(), 4);
  expect(classes).toEqual(['2', '10', '1a', '3', '20', '2b', '4', '30', '3c', '5', '40', '4d']);
  expect(heldOut[1]).toContain('2_0.png');
});
