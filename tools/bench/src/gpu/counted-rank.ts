// Runs the steps that counts.ts counts: node counted-rank.js CONFIGURATION_AS_JSON. It prints the steps' timings as JSON.
import type { Group } from '@circlet/collective';
import { mark, pauseLog } from '@circlet/null-gpu';
import { applyOverrides, parseRecipe, presetText, withBf16Buckets } from '@circlet/recipe';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer, createCommitFlags } from '@circlet/training';
import type { CountedConfiguration, HostTime } from './counts.ts';

/** V8 optimizes the step's JavaScript during these. */
const WARM_UP_STEPS = 30;
const TIMED_STEPS = 21;

/** Returns rank 0 of a process group whose collectives take no time: sums stay as they are, and peers contribute zeros. */
function groupWithoutPeers(size: number): Group {
  const collectives: Partial<Group> = {
    rank: 0,
    size,
    allReduce: () => Promise.resolve(),
    reduceScatter: (all, counts) => Promise.resolve(all.slice(0, counts[0])),
    allGather(local, counts) {
      const OfSameType = local.constructor as new (length: number) => typeof local;
      return Promise.resolve(new OfSameType(counts.reduce((sum, count) => sum + count)));
    },
  };
  return collectives as Group;
}

const { preset, numClasses, worldSize, overrides } = JSON.parse(process.argv[2] ?? '') as CountedConfiguration;
const recipe = withBf16Buckets(applyOverrides(parseRecipe(presetText(preset)), { precision: 'bf16', ...overrides }));
await using engine = tensorflowEngine(startRuntime({ intraOpThreads: 2, interOpThreads: 2 }));
await using trainer = createTrainer({
  engine,
  group: groupWithoutPeers(worldSize),
  recipe,
  numClasses,
  numShards: worldSize,
  totalSteps: 1_000,
  stepsPerEpoch: 1_000,
});
const batchSize = recipe.batch.global / worldSize;
const microBatch = {
  images: new Uint8Array(recipe.model.inputShape.reduce((product, length) => product * length, batchSize)),
  labels: new Int32Array(batchSize),
  items: new Int32Array(batchSize),
};

async function runStep(beginPhase: (label: string) => void): Promise<void> {
  // Each slice of the replica consistency check is compiled at its first use, so every step here checks the same one.
  const checked = { step: 0, replica: trainer.replica };
  beginPhase('check');
  const commitFlags = await createCommitFlags(worldSize, checked, () => ({ stop: false, regroup: false, save: false }));
  beginPhase('gradients');
  const pending = await trainer.gradients([microBatch], undefined, commitFlags);
  beginPhase('apply');
  await trainer.apply(pending);
  beginPhase('end');
}

function cpuMsSince(begin: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(begin);
  return (user + system) / 1000;
}

async function timeSteps(): Promise<HostTime[]> {
  using _paused = pauseLog();
  const times: HostTime[] = [];
  for (let step = 0; step < WARM_UP_STEPS + TIMED_STEPS; step++) {
    const [beginMs, beginCpu] = [performance.now(), process.cpuUsage()];
    let [applyBeginMs, applyBeginCpu] = [beginMs, beginCpu];
    await runStep((label) => {
      if (label === 'apply') [applyBeginMs, applyBeginCpu] = [performance.now(), process.cpuUsage()];
    });
    const [endMs, cpuMs, applyCpuMs] = [performance.now(), cpuMsSince(beginCpu), cpuMsSince(applyBeginCpu)];
    times.push({ wallMs: endMs - beginMs, applyMs: endMs - applyBeginMs, cpuMs, applyCpuMs });
  }
  return times.slice(WARM_UP_STEPS);
}

console.log(JSON.stringify(await timeSteps()));
await runStep(mark);
