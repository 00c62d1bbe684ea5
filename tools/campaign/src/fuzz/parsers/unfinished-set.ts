import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { contentDigest, DataError, openDataset, prepareDataset } from '@circlet/data';
import { encodeRecord } from '@circlet/data/parsers';
import { edge, mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import type { Random } from '../../random.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';
import { readSet, SET_LIMITS } from './data-file.ts';

const FILES = ['preparing.json', 'broken.jsonl', 'images-00000.crec'];
const IMAGES = ['a/0.pgm', 'a/1.pgm', 'b/2.pgm', 'b/3.pgm'];
/** The second and third images are byte-for-byte duplicates. */
const bytesOf = (place: number): Buffer => Buffer.from(`P5 1 1 255\n${place === 2 ? 1 : place}`);

/** Fuzzes the partial output from which an interrupted `circlet prepare` resumes. */
export const unfinishedSetParser: FuzzedParser = {
  name: 'unfinished-set',
  reads: 'half of a prepared set, gone on with',
  sources: ['preparation', 'set-writer', 'recover', 'walk-shard', 'shard-writer'].map(
    (file) => `/packages/data/dist/formats/prepared/${file}.js`,
  ),
  inputs: 2_000,
  limits: SET_LIMITS,
  async open(place) {
    const [source, folder] = [join(place, 'source'), join(place, 'prepared')];
    for (const [index, image] of IMAGES.entries()) {
      mkdirSync(join(source, image, '..'), { recursive: true });
      writeFileSync(join(source, image), bytesOf(index));
    }
    const dataset = await openDataset(source, { kind: 'folder' });
    const content = await contentDigest(dataset);
    const begun = { fingerprint: dataset.fingerprint, content, pixels: 'as encoded', shardBytes: 2 ** 30 };
    return {
      make: (random) => mutateHalf(begun, random),
      isPastHeader: (_input, error) => !(error instanceof Error && /was begun there/.test(error.message)),
      async feed(input) {
        rmSync(folder, { recursive: true, force: true });
        mkdirSync(folder);
        const parts = splitParts(input);
        FILES.forEach((name, index) => writeFileSync(join(folder, name), parts[index] ?? Buffer.alloc(0)));
        const manifest = await prepareDataset(dataset, { folder });
        assertInvariant((manifest?.images ?? 0) <= IMAGES.length, 'it has more images than its source');
        await readSet(folder, 'prepared');
      },
      isDocumented: (error) => error instanceof DataError,
    };
  },
};

/** Returns complete records of the first images, some with wrong header fields. */
function mutateHalf(begun: object, random: Random): Buffer {
  const other = (value: number, most?: number): number => (random.isTrue(0.07) ? edge(random, most) : value);
  const records = Array.from({ length: random.below(4) }, (_, place) =>
    encodeRecord({
      name: random.isTrue(0.95) ? (IMAGES[place] ?? '') : '\u001b[2J',
      image: { kind: 'encoded', bytes: bytesOf(place) },
      place: other(place),
      classIndex: other(place >> 1),
      sourceIndex: random.isTrue(0.97) ? undefined : edge(random, 0xffff),
      part: undefined,
    }),
  );
  const shard = Buffer.concat(records);
  const description = random.isTrue(0.8) ? JSON.stringify(begun) : printTree(mutateTree(treeOf(begun), random));
  const broken = { place: 0, image: 'a/0.pgm', reason: 'x' };
  const line = random.isTrue(0.8) ? '' : printTree(mutateTree(treeOf(broken), random));
  return joinParts([
    Buffer.from(description),
    Buffer.from(line === '' ? '' : `${line}\n`),
    random.isTrue(0.3) ? mutateBytes(shard, random) : shard,
  ]);
}
