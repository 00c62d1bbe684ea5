import { execFile } from 'node:child_process';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { imageLoader, type ImageDataset, openDataset, splitClasses } from '../src/index.ts';
import { rawPixelRecall } from './support/raw-pixel-recall.ts';
import { tempFolder, type TempFolder } from './support/files.ts';

const opener = fileURLToPath(new URL('./support/emoji-opener.mjs', import.meta.url));

let cache: TempFolder;
let drawn: { numDrawn: number; fingerprint: string }[];
let emoji: ImageDataset;

beforeAll(async () => {
  cache = await tempFolder();
  // Two processes at once on an empty cache: what two workers do on a first launch.
  drawn = await Promise.all(
    [0, 1].map(async () => {
      const { stdout } = await promisify(execFile)(process.execPath, [opener, join(cache.path, 'circlet/data')]);
      return JSON.parse(stdout) as { numDrawn: number; fingerprint: string };
    }),
  );
  emoji = await openDataset('emoji', {
    cacheDir: join(cache.path, 'circlet/data'),
    onProgress: () => expect.fail('drawn again although cached'),
  });
}, 240_000);

afterAll(() => cache[Symbol.asyncDispose]());

describe('the quick-start set', () => {
  it('is rendered by only one of two concurrent processes, and leaves one file', async () => {
    expect(drawn.map(({ numDrawn }) => numDrawn).sort((a, b) => a - b)).toEqual([0, 8161]);
    expect(drawn.map(({ fingerprint }) => fingerprint)).toEqual([emoji.fingerprint, emoji.fingerprint]);
    const files = await readdir(join(cache.path, 'circlet/data'));
    expect(files).toEqual([expect.stringMatching(/^emoji-[0-9a-f]{16}\.rgb$/)]);
    expect((await stat(join(cache.path, 'circlet/data', files[0] as string))).size).toBe(8161 * 3072 + 32);
  });

  it('has 1,219 classes and 8,161 images, vendors as sources, and names licences', () => {
    expect(emoji.classes).toHaveLength(1219);
    expect(emoji.items).toHaveLength(8161);
    expect([...emoji.classes].sort()).toEqual(emoji.classes);
    expect(emoji.classes.some((name) => name.includes('skin-tone'))).toBe(false);
    expect(emoji.sources).toEqual([
      'noto',
      'noto-v1',
      'twemoji',
      'fluent-emoji-flat',
      'fluent-emoji-high-contrast',
      'emojione',
      'emojione-monotone',
    ]);
    const vendorsOf = emoji.classes.map(() => new Set<number>());
    for (const item of emoji.items) {
      expect(item.id).toBe(`emoji:${emoji.sources[item.sourceIndex as number]}/${emoji.classes[item.classIndex]}`);
      vendorsOf[item.classIndex]?.add(item.sourceIndex as number);
    }
    expect(Math.min(...vendorsOf.map((vendors) => vendors.size))).toBe(5);
    for (const part of ['Apache-2.0', 'MIT', 'CC-BY-4.0', 'Google', 'Twitter', 'Microsoft', 'Emoji One']) {
      expect(emoji.notes.join('\n')).toContain(part);
    }
    // Licences are notes, not caveats on a metric.
    expect(emoji.caveats).toEqual([]);
  });

  it('splits into 610 training and 609 held-out classes, on which raw pixels have a Recall@1 of 0.327', async () => {
    const { train, unseen } = splitClasses(emoji, { kind: 'every-nth', every: 2, by: 'class' });
    expect(train.classes).toHaveLength(610);
    expect(train.classes[1]).toBe(emoji.classes[2]);
    expect(unseen?.classes[1]).toBe(emoji.classes[3]);
    expect(train.items.length + (unseen?.items.length ?? 0)).toBe(8161);
    if (unseen === null) return;
    expect(unseen.items).toHaveLength(4081);
    await using loader = imageLoader(unseen, { shape: { height: 32, width: 32, channels: 3 }, seed: 0 });
    const { images, labels } = await loader.load({ items: Int32Array.from(unseen.items, (_, i) => i), augment: null });
    expect(loader.skipped).toEqual([]);
    // On white: almost every corner pixel is.
    let numWhite = 0;
    for (let i = 0; i < 4081; i++) if (images[i * 3072] === 255) numWhite++;
    expect(numWhite / 4081).toBeGreaterThan(0.7);
    // 1/4081 = 0.00025: a few drawings are the same under two names, and rounding decides which is nearer.
    expect(Math.abs(rawPixelRecall(images, labels) - 0.327)).toBeLessThan(0.0015);
  });
});

it('finds the emoji in XDG_CACHE_HOME', async () => {
  const program = `import { openDataset } from '@circlet/data';
    const emoji = await openDataset('emoji', { onProgress: () => process.exit(1) });
    process.stdout.write(String(emoji.items.length));`;
  // From the package's folder, its own name leads to the build.
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: fileURLToPath(new URL('..', import.meta.url)),
    env: { ...process.env, XDG_CACHE_HOME: cache.path },
  });
  expect(Number(stdout)).toBe(emoji.items.length);
  expect(await readdir(join(cache.path, 'circlet/data'))).toHaveLength(1);
});
