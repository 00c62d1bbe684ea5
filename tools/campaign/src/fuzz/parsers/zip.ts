import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DataError, openZip } from '@circlet/data';
import { imageReader } from '@circlet/data/parsers';
import type { Random } from '../../random.ts';
import { type FuzzedParser, assertInvariant } from '../fuzzed-parser.ts';
import { mutateZip } from '../zip-mutations.ts';
import { zip, type ZipEntry } from '../zip-writer.ts';
import { imageProblem, sampleImages } from './image.ts';

const SHAPE = { height: 4, width: 4, channels: 3 } as const;

export const zipParser: FuzzedParser = {
  name: 'zip',
  reads: 'zip file of images, and the images in it',
  sources: [
    '/packages/data/dist/core/zip.js',
    '/packages/data/dist/core/block-reader.js',
    '/packages/data/dist/core/build-index.js',
    '/packages/data/dist/core/label-images.js',
    '/packages/data/dist/image/read-image.js',
  ],
  inputs: 10_000,
  // The directory is read in blocks of a megabyte, and an image's size has its own limit.
  limits: { ms: 2_000, arrayBytes: 2 * 2 ** 20, arrayPerByte: 8, processBytes: 256 * 2 ** 20 },
  async open(place) {
    const [png, , , pgm] = (await sampleImages()) as [Buffer, Buffer, Buffer, Buffer];
    const entries: readonly ZipEntry[] = [
      { name: 'a/', data: Buffer.alloc(0) },
      { name: 'a/1.png', data: png },
      { name: 'a/2.pgm', data: pgm, deflate: true },
      { name: 'b/c/3.png', data: png, deflate: true },
      { name: 'b/readme.txt', data: Buffer.from('text') },
      { name: '__MACOSX/a/1.png', data: png },
    ];
    const path = join(place, 'images.zip');
    return {
      make(random) {
        if (random.isTrue(0.0005)) return manyEntries(random);
        return random.isTrue(0.03) ? zip(entries) : mutateZip(entries, random);
      },
      isPastHeader: (_input, error) =>
        !(
          error instanceof Error &&
          /[Ee]nd of central directory|invalid central directory|multi-disk/.test(error.message)
        ),
      async feed(input) {
        writeFileSync(path, input);
        await using dataset = await openZip(path, { allowEmptyClasses: true });
        using reader = imageReader({});
        for (const [index, item] of [...dataset.items].slice(0, 4).entries()) {
          assertInvariant(item.classIndex < dataset.classes.length, 'an image has no class');
          try {
            const pixels = await reader.read(dataset.locate(index), SHAPE);
            assertInvariant(pixels.length === 48, 'an image has not its shape');
          } catch (error) {
            const problem = imageProblem(error);
            assertInvariant(problem === null, problem ?? '');
          }
        }
      },
      isDocumented: (error) => error instanceof DataError,
    };
  },
};

/** Returns an archive that is all directory, with entries nested as deeply as a name allows. */
function manyEntries(random: Random): Buffer {
  const depth = random.pick([1, 30, 60, 2_000, 30_000]);
  const count = 1 + random.below(Math.min(20_000, 3_000_000 / depth));
  const nothing = Buffer.alloc(0);
  const below = 'd/'.repeat(depth);
  return zip(Array.from({ length: count }, (_, index) => ({ name: `${index}/${below}x.png`, data: nothing })));
}
