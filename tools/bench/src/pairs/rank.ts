// This program runs one rank of the benchmark of pair-level losses. `serveRank` describes its protocol.
import { parseRecipe } from '@circlet/recipe';
import { lossStep } from '../loss-step.ts';
import type { RankPlace } from '../rank-processes.ts';
import { serveRank } from '../rank-program.ts';
import type { PairsRankStep, PairsTask } from './table.ts';

const SAMPLES_PER_CLASS = 4;

await serveRank<PairsTask & RankPlace, PairsRankStep>('bench-pairs', (engine, group, task) => {
  const { batch, dimension, shardAnchors } = task;
  const recipe = parseRecipe(`
name: pairs
model: { backbone: iresnet, inputShape: [112, 112, 1] }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
batch: { global: ${batch}, shardAnchors: ${shardAnchors} }
optimizer: { kind: sgd, learningRate: 0.1 }
precision: fp32
epochs: 1
`);
  const labelOf = (sample: number): number => Math.floor(sample / SAMPLES_PER_CLASS);
  const step = lossStep(engine, { recipe, dimension, numClasses: labelOf(batch - 1) + 1, labelOf }, group);
  const own = new Float32Array((batch / group.size) * dimension);
  const counts = Array.from({ length: group.size }, () => own.length);
  return {
    ...step,
    async run() {
      // The all-gather is timed separately, because inside the step it would include the wait for the slowest rank.
      const beginMs = performance.now();
      await group.allGather(own, counts, { name: 'embeddings', lane: 'urgent' });
      const gatherSeconds = (performance.now() - beginMs) / 1000;
      return { loss: await step.run(), gatherSeconds };
    },
  };
});
