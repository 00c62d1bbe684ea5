import { microBatchCount } from '@circlet/recipe';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { microBatchesFor, overriddenRecipe, readRecipe } from '../src/cluster/settings/effective-recipe.ts';
import { batchNormWarning, idleGpusWarning, unevenBatchWarning } from '../src/operations/batch-advice.ts';

const recipeOf = (name: string, batchSize: number | undefined, set: string[] = []) =>
  overriddenRecipe(readRecipe(name), { batchSize, set } as never, 'fp32');
const faces = recipeOf('face-r100', undefined);

it('says that six GPUs lose a third of their speed to a batch of 512', () => {
  const warning = unevenBatchWarning(faces, { numWorkers: 6, numShards: microBatchCount(faces, 6) });
  expect(warning).toMatch(/33%.*--batch-size=510 or --batch-size=516/);
});

it('asks for twice the images on several nodes, and says how far the rate was tested', () => {
  const eight = { numWorkers: 8, numShards: 8 };
  expect(idleGpusWarning(faces, faces, eight)).toBeNull();
  expect(idleGpusWarning(faces, faces, eight, 2)).toMatch(
    /--workers=4 on one node.*--batch-size=1024 --lr=0.2 .*16 times/,
  );
});

it('counts the images of the busiest GPU', () => {
  expect(idleGpusWarning(faces, faces, { numWorkers: 24, numShards: microBatchCount(faces, 24) })).toContain(
    ' 32 images',
  );
});

it('names only batch sizes that the recipe accepts and that divide among the workers', () => {
  const names = fc.constantFrom('face-r100', 'emoji-quickstart');
  fc.assert(
    fc.property(names, fc.integer({ min: 1, max: 16 }), fc.constantFrom(null, 2, 8), (name, numWorkers, size) => {
      const warningFor = (batchSize?: number): string | null => {
        const recipe = recipeOf(name, batchSize, [`batch.shardSize=${size}`]);
        const numShards = microBatchCount(recipe, numWorkers);
        const warning = unevenBatchWarning(recipe, { numWorkers, numShards });
        expect(warning === null).toBe(numShards % numWorkers === 0);
        return warning;
      };
      const warning = warningFor();
      if (warning === null) return;
      const advised = warning.match(/(?<=--batch-size=)\d+/g) ?? [];
      expect(advised.length).toBeGreaterThan(0);
      for (const batchSize of advised) expect(warningFor(Number(batchSize))).toBeNull();
    }),
    { numRuns: 20 },
  );
});

it.each([
  [8, ['batch.spreadClasses=true'], null],
  [2, [], null],
  [8, [], /only 4 classes .*spreadClasses=true/],
  [16, ['batch.spreadClasses=true'], /only 8 images .*--batch-size/],
  [16, ['data.sampler=shuffled', 'losses=[{ kind: softmax }]'], /only 8 images/],
  [16, ['model.batchNorm=synchronised'], null],
  [16, ['model.batchNorm=frozen'], null],
])('tells whether %i micro-batches of 128 images cost accuracy with %j', async (numShards, set, warning) => {
  expect(
    await batchNormWarning(recipeOf('emoji-quickstart', undefined, set), { numWorkers: numShards, numShards }),
  ).toEqual(warning && expect.stringMatching(warning));
});

it.each<[batchSize: number, numWorkers: number, set: string[]]>([
  [128, 2, ['deterministic=true', 'threads=1', 'batch.microBatchSize=8']],
  [128, 16, ['deterministic=true', 'threads=1', 'batch.microBatchSize=8']],
  [128, 2, ['deterministic=true', 'threads=1', 'batch.microBatchSize=16']],
  [72, 1, ['batch.microBatchSize=4', 'batch.spreadClasses=true']],
  [72, 9, []],
])(
  'ends the batch norm warning by each of its remedies, for %i images on %i workers with %j',
  async (batchSize, numWorkers, set) => {
    const warningWith = (more: string[], images: number, workers: number) => {
      const recipe = recipeOf('emoji-quickstart', images, [...set, ...more]);
      return batchNormWarning(recipe, { numWorkers: workers, numShards: microBatchesFor(recipe, workers) });
    };
    for (const remedy of (await warningWith([], batchSize, numWorkers))!.split(', or ')) {
      const more = remedy.match(/(?<=--set=)[\w.]+=\w+/g) ?? [];
      const [, larger = batchSize, fewer = numWorkers] = /--batch-size=(\d+) or at most (\d+)/.exec(remedy) ?? [];
      expect(await warningWith(more, Number(larger), numWorkers), remedy).toBeNull();
      expect(await warningWith(more, batchSize, Number(fewer)), remedy).toBeNull();
    }
  },
);
