import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { encodeCounts, readCounts } from '@circlet/worker/parsers';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';

/** Fuzzes the distractor counts that another process wrote, which are a gzipped line of JSON followed by numbers. */
export const distractorCountsParser: FuzzedParser = {
  name: 'distractor-counts',
  reads: 'counts of a part of the distractors (--merge)',
  sources: ['/packages/recognition/inference/dist/evaluate/distractor-counts-file.js'],
  inputs: 10_000,
  limits: SMALL,
  open(place) {
    const path = join(place, 'part.counts');
    const ahead_MS = Uint32Array.from({ length: 12 }, (_, index) => 7 * index);
    const impostors = Float64Array.from({ length: 8 }, (_, index) => index / 8);
    const counts = { sizes: [1, 3], ranges: [{ first: 0, count: 3 }], numZero: 2, ahead_MS, impostors };
    const valid = encodeCounts({ model: 'a', data: 'b' }, counts);
    const plain = gunzipSync(valid);
    const headerEnd = plain.indexOf('\n');
    const header = treeOf(JSON.parse(plain.toString('utf8', 0, headerEnd)));
    return {
      make: (random) =>
        random.pick([
          () => valid,
          () => mutateBytes(valid, random),
          () => gzipSync(mutateBytes(plain, random)),
          () =>
            gzipSync(Buffer.concat([Buffer.from(printTree(mutateTree(header, random))), plain.subarray(headerEnd)])),
        ])(),
      isPastHeader: (_input, error) =>
        !(error instanceof Error && /something else|incorrect|invalid/.test(error.message)),
      feed(input) {
        writeFileSync(path, input);
        const { origin, counts } = readCounts(path);
        assertInvariant(typeof origin.model === 'string' && typeof origin.data === 'string', 'its origin is no text');
        assertInvariant([...counts.sizes, counts.numZero].every(Number.isSafeInteger), 'a count is no whole number');
      },
      isDocumented: (error) => (error as { code?: unknown }).code === 'CIRCLET_WORKER_USAGE',
    };
  },
};
