import { describe, expect, it } from 'vitest';
import {
  copyGroups,
  distinctImages,
  FINGERPRINT_BYTES,
  findCopies,
  imageFingerprints,
  matchFingerprints,
} from '../src/copies/index.ts';
import { loadSharp } from '../src/image/sharp.ts';
import { keyedRandom, openDataset, splitDataset } from '../src/index.ts';
import { flatGrey } from './support/images.ts';
import { tree } from './support/trees.ts';

const sharp = loadSharp();

/** Draws shapes on a white page of 300×200 pixels. */
function page(shapes: string) {
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="300" height="200"><rect width="300" height="200" fill="white"/>${shapes}</svg>`;
  return sharp(Buffer.from(svg)).removeAlpha();
}

function discs(seed: number, shift = 0): string {
  const random = keyedRandom(seed);
  const disc = (): string =>
    `<circle cx="${random.below(300) + shift}" cy="${random.below(200)}" r="${10 + random.below(40)}" fill="rgb(${[0, 1, 2].map(() => random.below(256)).join()})"/>`;
  return Array.from({ length: 40 }, disc).join('');
}

/** A picture of 4×4 blocks at any size. Its shots differ by a few levels in each block. */
function blocks(thing: number, shot = 0, side = 16): Buffer {
  const [look, noise] = [keyedRandom(thing), keyedRandom(thing, shot)];
  const colours = Array.from({ length: 16 }, () => [0, 1, 2].map(() => 20 + look.below(216) + noise.below(9) - 4));
  const pixels = Array.from({ length: side * side }, (_, at) => {
    return colours[4 * Math.floor((4 * at) / side ** 2) + Math.floor((4 * (at % side)) / side)] as number[];
  });
  return Buffer.concat([Buffer.from(`P6 ${side} ${side} 255\n`), Buffer.from(pixels.flat())]);
}

describe('findCopies', () => {
  it('finds resized, re-encoded and EXIF-rotated copies, and merges no pictures that only look alike', async () => {
    const original = await page(discs(1)).png().toBuffer();
    const signature = (bend: number) =>
      page(`<path d="M30 120 Q90 ${bend} 150 110 T270 90" stroke="#567" fill="none"/>`);
    await using folder = await tree(['other/unreadable-1.png', 'other/unreadable-2.png'], {
      'copies/0.png': original,
      'copies/exact.png': original,
      'copies/quality-40.jpg': await sharp(original).jpeg({ quality: 40 }).toBuffer(),
      'copies/small.webp': await sharp(original).resize(120).webp().toBuffer(),
      'copies/stretched.jpg': await sharp(original).resize(700, 700, { fit: 'fill' }).jpeg().toBuffer(),
      'copies/turned.jpg': await sharp(original).rotate(270).withMetadata({ orientation: 6 }).jpeg().toBuffer(),
      'other/burst.png': await page(discs(1, 6)).png().toBuffer(),
      'other/mirrored.png': await sharp(original).flop().toBuffer(),
      'other/signature-1.png': await signature(20).png().toBuffer(),
      'other/signature-2.png': await signature(35).png().toBuffer(),
      'other/sticker.png': await page(`${discs(1)}<circle cx="150" cy="100" r="7"/>`)
        .png()
        .toBuffer(),
      'other/white-1.pgm': flatGrey(255),
      'other/white-2.pgm': flatGrey(254),
      'other/white-with-a-speck.png': await page('<circle cx="99" cy="99" r="1" fill="#999"/>').png().toBuffer(),
      ...Object.fromEntries([0, 1, 2, 3].map((shot) => [`other/x-shot-${shot}.ppm`, blocks(1, shot)])),
    });
    const dataset = await openDataset(folder.path);
    expect(await copyGroups(dataset)).toEqual([[0, 1, 2, 3, 4, 5]]);
  });

  it('finds no copies where every image is unreadable', async () => {
    await using folder = await tree(['a/1.png', 'a/2.png', 'b/1.png']);
    expect(await copyGroups(await openDataset(folder.path))).toEqual([]);
  });

  it('recognizes copies by stored fingerprints alone', async () => {
    const files = { 'old/a/1.ppm': blocks(1), 'new/b/1.ppm': blocks(2), 'new/b/2.ppm': blocks(1, 0, 48) };
    await using folder = await tree([], files);
    const stored = await imageFingerprints(await openDataset(`${folder.path}/old`));
    expect([...(await findCopies(await openDataset(`${folder.path}/new`), { earlier: [stored] }))]).toEqual([0, -1]);
  });
});

describe('matchFingerprints', () => {
  const random = keyedRandom(3);
  const randomRow = (): Uint8Array => Uint8Array.from({ length: FINGERPRINT_BYTES }, () => 64 + random.below(128));

  it('finds every noisy copy among thousands, and joins a large group of exact ones', async () => {
    const rows = Array.from({ length: 2000 }, randomRow);
    const noisy = rows.slice(0, 200).map((row) => row.map((value) => value + random.below(3) - 1));
    const exact = Array.from({ length: 50 }, () => rows[7] as Uint8Array);
    const originals = await matchFingerprints(Buffer.concat([...rows, ...noisy, ...exact]));
    expect([...originals]).toEqual([...rows.keys(), ...noisy.keys(), ...exact.map(() => 7)]);
  });

  it('does not join the first and the last frame of a slow fade', async () => {
    const [first, last] = [randomRow(), randomRow()];
    const frames = Array.from({ length: 100 }, (_, frame) =>
      first.map((value, at) => Math.round(value + ((last[at] as number) - value) * (frame / 99))),
    );
    const originals = await matchFingerprints(Buffer.concat(frames));
    expect(originals[1]).toBe(0);
    expect(originals[99]).toBeGreaterThan(80);
  });
});

describe('distinctImages', () => {
  /** `things` maps a path to the picture that it shows. */
  async function distinctOf(things: Record<string, number>, isBenchmark = false) {
    const files = Object.entries(things).map(
      ([path, thing], at) => [`${path}.ppm`, blocks(thing, 0, 16 + 4 * at)] as const,
    );
    await using folder = await tree([], Object.fromEntries(files));
    const { train, unseen } = splitDataset(
      { ...(await openDataset(folder.path)), isBenchmark },
      { unseenEvery: 2, unseenBy: 'class' },
    );
    const distinct = await distinctImages(unseen ?? train, { trained: [train] });
    return { ...distinct, leftOut: [...distinct.leftOut].map((item) => unseen?.items.at(item)?.id) };
  }
  const things = { 'train/a/1': 1, 'val/b/1': 2, 'val/b/2': 2, 'val/b/3': 3, 'val/c/1': 1, 'val/c/2': 3, 'val/c/3': 4 };

  it('leaves out copies within a class, across classes and of training images, and says so', async () => {
    const { leftOut, copies, note } = await distinctOf(things);
    expect(leftOut).toEqual(['val/b/2.ppm', 'val/c/1.ppm', 'val/c/2.ppm']);
    expect(copies).toEqual({ withinClass: 1, acrossClasses: 1, ofTrainingImages: 1, leftOut: 3 });
    expect(note).toContain('3 of the 6');
  });

  it("keeps a benchmark's protocol, and says so", async () => {
    const distinct = await distinctOf(things, true);
    expect(distinct).toMatchObject({ leftOut: [], copies: null });
    expect(distinct.note).toContain('copies of images are scored');
  });

  it('scores given queries and their gallery whole, and says which images are copies', async () => {
    const given = { 'train/a/1': 1, 'gallery/b/1': 2, 'gallery/b/2': 3, 'gallery/c/1': 1, 'query/b/1': 2 };
    expect(await distinctOf(given)).toMatchObject({
      leftOut: [],
      copyOf: new Map([[2, 0]]),
      copies: { withinClass: 1, ofTrainingImages: 1, leftOut: 0 },
      hasTrainedImages: true,
    });
  });

  it('calls the scores inflated if only copies of training images are there to score', async () => {
    const distinct = await distinctOf({ 'train/a/1': 1, 'train/a/2': 2, 'test/a/1': 1, 'test/a/2': 2 });
    expect(distinct).toMatchObject({ leftOut: [], hasTrainedImages: true, copies: { ofTrainingImages: 2 } });
    expect(distinct.note).toContain('inflated');
  });
});
