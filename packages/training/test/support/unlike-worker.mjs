// One of the two workers of unlike-workers.long.test.ts: node unlike-worker.mjs RANK THREADS. It runs the packages' builds.
import { once } from 'node:events';
import { bindLanes, connectGroup } from '@circlet/collective';
import { applyOverrides, parseRecipe } from '@circlet/recipe';
import { locateRuntime, startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer } from '../../dist/index.js';

const [rank, intraOpThreads] = process.argv.slice(2).map(Number);
const engine = tensorflowEngine(startRuntime({ directory: locateRuntime().directory, intraOpThreads, logLevel: 3 }));
const lanes = await bindLanes();
process.send(lanes.endpoints);
const [{ endpoints, recipeText, overrides, microBatches }] = await once(process, 'message');
const group = await connectGroup(lanes, { job: 'unlike', generation: 1, rank, endpoints });

const results = {};
for (const [name, values] of Object.entries(overrides)) {
  const recipe = applyOverrides(parseRecipe(recipeText), values);
  const numSteps = microBatches.length;
  const trainer = createTrainer({
    engine,
    group,
    recipe,
    numClasses: 4,
    numMicroBatches: 2,
    totalSteps: numSteps,
    stepsPerEpoch: numSteps,
  });
  const steps = [];
  for (const microBatch of microBatches) {
    const pending = await trainer.gradients([microBatch]);
    await trainer.apply(pending);
    steps.push({ loss: pending.loss, gradientNorm: pending.gradientNorm });
  }
  results[name] = { steps, weights: await trainer.weightsHash() };
  await trainer[Symbol.asyncDispose]();
}
await group[Symbol.asyncDispose]();
process.send(results, () => process.disconnect());
