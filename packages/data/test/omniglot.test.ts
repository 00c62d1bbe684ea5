import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { imageLoader, openDataset, splitClasses } from '../src/index.ts';
import { zip } from './support/zip.ts';

/** This is drawing 0709_04 of Omniglot, a PNG of one bit for each pixel (Lake et al., 2015; MIT licence, © 2015 Brenden Lake). */
const drawing = readFileSync(join(import.meta.dirname, 'golden/omniglot-drawing.png'));

/** Each alphabet of images_background.zip has this many characters. */
const ALPHABETS = {
  Alphabet_of_the_Magi: 20,
  'Anglo-Saxon_Futhorc': 29,
  Arcadian: 26,
  Armenian: 41,
  'Asomtavruli_(Georgian)': 40,
  Balinese: 24,
  Bengali: 46,
  'Blackfoot_(Canadian_Aboriginal_Syllabics)': 14,
  Braille: 26,
  'Burmese_(Myanmar)': 34,
  Cyrillic: 33,
  Early_Aramaic: 22,
  Futurama: 26,
  Grantha: 43,
  Greek: 24,
  Gujarati: 48,
  Hebrew: 22,
  'Inuktitut_(Canadian_Aboriginal_Syllabics)': 16,
  'Japanese_(hiragana)': 52,
  'Japanese_(katakana)': 47,
  Korean: 40,
  Latin: 26,
  'Malay_(Jawi_-_Arabic)': 40,
  'Mkhedruli_(Georgian)': 41,
  N_Ko: 33,
  'Ojibwe_(Canadian_Aboriginal_Syllabics)': 14,
  Sanskrit: 42,
  'Syriac_(Estrangelo)': 23,
  Tagalog: 17,
  Tifinagh: 55,
};

const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1).padStart(2, '0'));

it("reads Omniglot's layout: 964 characters of 20 drawings in 30 alphabets, 105×105 black on white", async () => {
  await using folder = await temporaryFolder();
  const path = join(folder.path, 'images_background.zip');
  const names = Object.entries(ALPHABETS)
    .flatMap(([alphabet, count]) => numbered(count).map((id) => `images_background/${alphabet}/character${id}`))
    .flatMap((character, index) =>
      numbered(20).map((drawer) => `${character}/${String(index + 1).padStart(4, '0')}_${drawer}.png`),
    );
  writeFileSync(path, zip(names.map((name) => ({ name, data: drawing }))));

  const dataset = await openDataset(path);
  expect(dataset.classes).toHaveLength(964);
  expect(dataset.items).toHaveLength(19_280);
  const sizes = dataset.classes.map(() => 0);
  for (const { classIndex } of dataset.items) sizes[classIndex] = (sizes[classIndex] ?? 0) + 1;
  expect(new Set(sizes)).toEqual(new Set([20]));
  expect(new Set(dataset.classes.map((name) => name.split('/')[1])).size).toBe(30);
  expect(dataset.classes[0]).toBe('images_background/Alphabet_of_the_Magi/character01');

  const { train, unseen } = splitClasses(dataset, {
    kind: 'unseen-folders',
    folders: ['images_background/Greek', 'images_background/Latin'],
  });
  expect([train.classes.length, unseen?.classes.length]).toEqual([914, 50]);

  const ofAlphabets = splitClasses(dataset, { kind: 'every-nth', every: 5, by: 'folder' });
  expect([...new Set(ofAlphabets.unseen?.classes.map((name) => name.split('/')[1]))]).toEqual([
    'Asomtavruli_(Georgian)',
    'Burmese_(Myanmar)',
    'Greek',
    'Japanese_(katakana)',
    'N_Ko',
    'Tifinagh',
  ]);
  expect([ofAlphabets.train.classes.length, ofAlphabets.unseen?.classes.length]).toEqual([731, 233]);

  await using loader = imageLoader(dataset, { shape: { height: 105, width: 105, channels: 1 }, seed: 0 });
  const items = Int32Array.from({ length: 100 }, (_, i) => i * 192);
  const { images } = await loader.load({ items, augment: null });
  expect(loader.skipped).toEqual([]);
  const counts = new Map<number, number>();
  for (const value of images) counts.set(value, (counts.get(value) ?? 0) + 1);
  expect([...counts.keys()].sort()).toEqual([0, 255]);
  // Pillow counts 1,110 black pixels in the drawing.
  expect(counts.get(0)).toBe(items.length * 1_110);
});
