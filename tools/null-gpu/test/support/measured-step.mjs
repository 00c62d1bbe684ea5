// Computes the gradients of a batch twice, as rank 0 of ranks that never answer, and marks the second time in both logs.
// Usage: node measured-step.mjs '{"overrides": …, "numClasses": …, "worldSize": …}'. The overrides apply to the recipe face-r100.
import { mark } from '@circlet/null-gpu';
import { applyOverrides, parseRecipe, presetText } from '@circlet/recipe';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer } from '@circlet/training';

const { overrides, numClasses = 100, worldSize = 1 } = JSON.parse(process.argv[2]);
const recipe = applyOverrides(parseRecipe(presetText('face-r100')), overrides);
const { tf32, deterministic } = recipe;
const engine = tensorflowEngine(startRuntime({ intraOpThreads: 1, tf32, deterministic }));
const group = {
  rank: 0,
  size: worldSize,
  allReduce: async () => undefined,
  allReduceTree: async () => undefined,
  reduceScatter: async (all, counts) => all.slice(0, counts[0]),
  allGather: async (local, counts) => new local.constructor(counts.reduce((sum, count) => sum + count)),
};
const length = { totalSteps: 100, stepsPerEpoch: 100 };
const trainer = createTrainer({ engine, group, recipe, numClasses, numMicroBatches: worldSize, ...length });
const size = recipe.batch.global / worldSize;
const microBatch = {
  images: new Uint8Array(recipe.model.inputShape.reduce((product, side) => product * side, size)),
  labels: new Int32Array(size),
  items: new Int32Array(size),
};

await trainer.apply(await trainer.gradients([microBatch]));
mark('gradients');
process.stderr.write('\nMEASURED\n');
await trainer.gradients([microBatch]);
mark('end');
