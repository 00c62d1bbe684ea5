import { microBatchCount, paperNames, presetNames } from '@circlet/recipe';
import type { Gpu } from '@circlet/tensorflow/hardware';
import { firstInTest } from '@circlet/testing/cases';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { overriddenRecipe, readRecipe, recipeText } from '../src/cluster/settings/effective-recipe.ts';
import { microBatchesFor } from '../src/cluster/settings/micro-batches.ts';
import {
  assumedNodes,
  batchAdvice,
  batchNormWarning,
  batchWarnings,
  idleGpusWarning,
  unevenBatchWarning,
} from '../src/operations/batch-advice.ts';
import { rateAdvice, rateNote } from '../src/operations/rate-advice.ts';

const recipeOf = (name: string, batchSize: number | undefined, set: string[] = []) =>
  overriddenRecipe(readRecipe(name), { batchSize, set } as never, 'fp32');
const faces = recipeOf('face-r100', undefined);

it('says that six GPUs lose a third of their speed to the eight micro-batches of a stored run', () => {
  const warning = unevenBatchWarning(faces, { numWorkers: 6, numMicroBatches: microBatchCount(faces, 6) });
  expect(warning).toMatch(/33%.*--set=batch.microBatchSize=null/);
});

it('asks for twice the images on several nodes', () => {
  const eight = { numWorkers: 8, numMicroBatches: 8 };
  expect(idleGpusWarning(faces, faces, eight)).toBeNull();
  expect(idleGpusWarning(faces, faces, eight, 2)).toMatch(/--workers=4 on one node.*--batch-size=1024 --lr=0.1\./);
});

// The rows for 1,024, 2,048, 4,096 and 8,192 faces are those of InsightFace's recognition/arcface_torch/configs.
it.each<[string, number, string[], RegExp]>([
  ['face-r100', 128, [], /^--lr=0.025$/],
  ['face-r100', 1024, [], /^--lr=0.1\. .*InsightFace/],
  ['face-r100', 2048, [], /^--lr=0.2 --set=schedule.warmupEpochs=2\. .*InsightFace/],
  ['face-r100', 3072, [], /^--lr=0.3 --set=schedule.warmupEpochs=2\. /],
  ['face-r100', 4096, [], /^--lr=0.4 --set=schedule.warmupEpochs=2\. /],
  ['face-r100', 8192, [], /^--lr=0.6 --set=schedule.warmupEpochs=4\. .*InsightFace/],
  ['face-r100', 65_536, [], /^--lr=0.6 --set=schedule.warmupEpochs=4\. Nothing is known .* 8192/],
  ['face-r100', 8192, ['epochs=2'], /^--lr=0.6 --set=schedule.warmupEpochs=0.4\. /],
  ['face-r100', 8192, ['optimizer.learningRate=0.01'], /^--lr=0.06 /],
  ['face-r100', 8192, ['optimizer.learningRate=0.2'], /^--lr=0.6 /],
  ['emoji-quickstart', 256, [], /^--lr=0.2 (?!.*InsightFace)/],
  ['face-r100', 8192, ['schedule.warmupSteps=50'], /warmupEpochs=4 --set=schedule.warmupSteps=0\. /],
  ['emoji-quickstart', 8192, [], /^--lr=0.8 .*Nothing is known .* 2048/],
  ['reid-r50', 256, [], /^--lr=0.0007\. .*not been tested/],
  ['reid-r50', 8192, [], /^--lr=0.0014\. Nothing is known .* 1024/],
])('advises a rate and a warm-up for %s at a batch of %i with %j', (name, batch, set, advice) => {
  expect(rateAdvice(readRecipe(name), recipeOf(name, undefined, set), batch)).toMatch(advice);
});

it.each<[number, string[], RegExp | null]>([
  [1024, [], null],
  [1024, ['optimizer.learningRate=0.2'], /0.2 is high.*--lr=0.1\./],
  [8192, [], /keeps the learning rate.*--lr=0.6 /],
  [8192, ['optimizer.learningRate=1.6'], /1.6 is high.*--lr=0.6 /],
  [8192, ['optimizer.learningRate=0.6'], /longer warm-up.*warmupEpochs=4/],
  [8192, ['optimizer.learningRate=0.6', 'schedule.warmupSteps=3000'], null],
  [8192, ['optimizer.learningRate=0.01'], null],
  [64, ['optimizer.learningRate=0.4'], null],
])('notes whether a batch of %i faces suits %j', (batchSize, set, note) => {
  expect(rateNote(faces, recipeOf('face-r100', batchSize, set))).toEqual(note && expect.stringMatching(note));
});

it.each(firstInTest(3, [...new Set(['face-r100', 'emoji-quickstart', ...presetNames, ...paperNames()])]))(
  'leaves nothing to warn of once %s follows its advice',
  async (name) => {
    const original = readRecipe(name);
    const check = (numWorkers: number, batchSize?: number, set: string[] = []) => {
      const flags = { ...(batchSize !== undefined && { batchSize }), set: ['batch.spreadClasses=true', ...set] };
      const recipe = overriddenRecipe(original, flags, 'fp32');
      const division = { numWorkers, numMicroBatches: microBatchesFor(recipe, numWorkers) };
      return batchWarnings(() => original, recipe, division, assumedNodes(numWorkers)).then((warnings) =>
        [...warnings, rateNote(original, recipe) ?? ''].join(' ').trim(),
      );
    };
    let numFollowed = 0;
    for (const numGpus of [2, 3, 6, 7, 8, 12, 16, 24, 40, 60, 64, 96, 512]) {
      // A command with more workers than micro-batches is refused.
      if (numGpus > original.batch.global / (original.batch.shardSize ?? 1)) continue;
      const advice = await check(numGpus);
      const set = [...advice.matchAll(/(--lr|--set=[\w.]+)=([\d.e-]*\d)/g)].map(
        ([, flag = '', value]) =>
          `${flag === '--lr' ? 'optimizer.learningRate' : flag.slice('--set='.length)}=${value}`,
      );
      for (const [, flag, value] of advice.matchAll(/--(workers|batch-size)=(\d+)/g)) {
        const again = flag === 'workers' ? check(Number(value)) : check(numGpus, Number(value), set);
        expect(await again, advice).toBe('');
        numFollowed += 1;
      }
    }
    expect(numFollowed).toBeGreaterThan(0);
  },
);

it.each([
  ['optimizer.learningRate=0.2', '--lr=0.6 --set=schedule.warmupEpochs=4.'],
  ['schedule.warmupSteps=1000', '--set=schedule.warmupEpochs=4 --set=schedule.warmupSteps=0.'],
  [`schedule.warmupSteps=${faces.schedule.warmupSteps}`, '--set=schedule.warmupSteps=0.'],
])('tells a flag from the recipe’s own value, also without --batch-size: %s', (setting, flags) => {
  const recipe = recipeOf('face-r100', undefined, [setting]);
  const launch = { flags: { set: [setting] }, text: recipeText('face-r100'), written: recipe, recipe };
  const original = batchAdvice(launch as never).original();
  expect(idleGpusWarning(original, recipe, { numWorkers: 64, numMicroBatches: 64 })).toContain(flags);
});

it('advises on a recipe that only its flags complete', () => {
  const launch = { flags: { batchSize: 512 }, text: 'name: partial', written: faces, recipe: faces };
  const advice = batchAdvice(launch as never);
  expect([advice.original(), advice.rateAdvice]).toEqual([faces, null]);
});

it('counts the images of the busiest GPU', () => {
  expect(idleGpusWarning(faces, faces, { numWorkers: 24, numMicroBatches: microBatchCount(faces, 24) })).toContain(
    ' 32 images',
  );
});

it('names only batch sizes that the recipe accepts and that divide among the workers', async () => {
  const names = fc.constantFrom('face-r100', 'emoji-quickstart');
  await fc.assert(
    fc.property(names, fc.integer({ min: 1, max: 16 }), fc.constantFrom(2, 8), (name, numWorkers, size) => {
      const warningFor = (batchSize?: number): string | null => {
        const recipe = recipeOf(name, batchSize, [`batch.shardSize=${size}`]);
        const numMicroBatches = microBatchCount(recipe, numWorkers);
        const warning = unevenBatchWarning(recipe, { numWorkers, numMicroBatches });
        expect(warning === null).toBe(numMicroBatches % numWorkers === 0);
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
])('tells whether %i micro-batches of 128 images cost accuracy with %j', async (numMicroBatches, set, warning) => {
  expect(
    await batchNormWarning(recipeOf('emoji-quickstart', undefined, set), {
      numWorkers: numMicroBatches,
      numMicroBatches,
    }),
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
      return batchNormWarning(recipe, { numWorkers: workers, numMicroBatches: microBatchesFor(recipe, workers) });
    };
    for (const remedy of (await warningWith([], batchSize, numWorkers))!.split(', or ')) {
      const more = remedy.match(/(?<=--set=)[\w.]+=\w+/g) ?? [];
      const [, larger = batchSize, fewer = numWorkers] =
        /--batch-size=(\d+) or (?:at most |--workers=)(\d+)/.exec(remedy) ?? [];
      expect(await warningWith(more, Number(larger), numWorkers), remedy).toBeNull();
      expect(await warningWith(more, batchSize, Number(fewer)), remedy).toBeNull();
    }
  },
);

it.each<[string, string[], RegExp]>([
  ['reid-r50', [], /^8 GPUs will be slower than one, because SyncBatchNorm .* Use --workers=1\.$/],
  ['paper/table4-market-r50-circle', ['collective.nccl=true'], /Use --workers=2\.$/],
  ['paper/table4-market-r50-circle', ['model.batchNorm=per-shard'], /Use --workers=2\.$/],
  ['paper/table4-market-r50-am-softmax', ['model.batchNorm=per-shard'], /Use --workers=2, or try --batch-size=256 /],
])('names the cost of SyncBatchNorm, and advises no batch that the loss dislikes: %s with %j', (name, set, advice) => {
  const recipe = recipeOf(name, undefined, set);
  expect(idleGpusWarning(recipe, recipe, { numWorkers: 8, numMicroBatches: 8 })).toMatch(advice);
});

it('does not call several GPUs without bf16 slower than one', () => {
  const recipe = recipeOf('reid-r50', undefined, []);
  const division = { numWorkers: 4, numMicroBatches: 4, gpus: [{ capability: 7.5 } as Gpu] };
  expect(idleGpusWarning(recipe, recipe, division)).toContain('--workers=2');
});
