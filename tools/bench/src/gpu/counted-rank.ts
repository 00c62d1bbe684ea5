// Runs two steps of a recipe on the null GPU, and marks the second step's phases in TensorFlow's log:
// node counted-rank.js RECIPE_AS_YAML
import { type Group, memoryGroups } from '@circlet/collective';
import { parseRecipe, withBf16Buckets } from '@circlet/recipe';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer, deferredCommitFlags } from '@circlet/training';
import { NUM_CLASSES } from '../recipes/families.ts';

const recipe = withBf16Buckets(parseRecipe(process.argv[2] ?? ''));
// With one inter-op thread, the log has the ops in order.
await using engine = tensorflowEngine(startRuntime({ intraOpThreads: 2, interOpThreads: 1 }));
await using group = memoryGroups(1, { generation: 1 })[0] as Group;
await using trainer = createTrainer({
  engine,
  group,
  recipe,
  numClasses: NUM_CLASSES,
  numMicroBatches: 1,
  totalSteps: 1_000,
  stepsPerEpoch: 1_000,
});
const batchSize = recipe.batch.global;
const microBatch = {
  images: new Uint8Array(recipe.model.inputShape.reduce((product, length) => product * length, batchSize)),
  labels: new Int32Array(batchSize),
  items: new Int32Array(batchSize),
};

async function runStep(beginPhase: (label: string) => void): Promise<void> {
  // Each slice of the replica consistency check is compiled at its first use, so every step here checks the same one.
  const checked = { step: 0, replica: trainer.replica };
  const commitFlags = deferredCommitFlags(1, checked, () => ({ stop: false, regroup: false, save: false }));
  beginPhase('gradients');
  const pending = await trainer.gradients([microBatch], undefined, commitFlags, Promise.resolve([microBatch]));
  beginPhase('apply');
  await trainer.apply(pending);
  beginPhase('end');
}

await runStep(() => undefined);
await runStep((label) => process.stderr.write(`\nPHASE ${label}\n`));
