// Runs the steps of one rank on the null GPU: node counted-rank.js CONFIGURATION_AS_JSON MODE. With `counts`, it prints the
// steps' timings as JSON, and logs one more step. With `timeline`, it logs several. With `bytes`, it marks the second step's
// phases in TensorFlow's log.
import { constants, type NodeGCPerformanceDetail } from 'node:perf_hooks';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Group } from '@circlet/collective';
import { mark, note, pauseLog } from '@circlet/null-gpu';
import { applyOverrides, parseRecipe, presetText, withBf16Buckets } from '@circlet/recipe';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer, deferredCommitFlags } from '@circlet/training';
import type { CountedConfiguration, HostTime } from './counts.ts';

/** V8 optimizes the step's JavaScript during these. */
const WARM_UP_STEPS = 30;
const TIMED_STEPS = 21;

/**
 * Returns rank 0 of a process group whose collectives wait, but compute nothing: sums stay as they are, and peers
 * contribute zeros.
 */
function groupWithoutPeers(size: number, megabyteUs: number): Group {
  let linkFreeMs = 0;
  const transfer = async (buffers: readonly ArrayBufferView[], name = 'an op'): Promise<void> => {
    const bytes = buffers.reduce((sum, { byteLength }) => sum + byteLength, 0);
    note(`${name} begins with ${bytes.toLocaleString('en')} bytes`);
    linkFreeMs = Math.max(linkFreeMs, performance.now()) + (bytes * megabyteUs) / 1e9;
    const waitMs = linkFreeMs - performance.now();
    await (waitMs < 1 ? nextTurn() : sleep(waitMs));
    note(`${name} ends`);
  };
  const collectives: Partial<Group> = {
    rank: 0,
    size,
    async allReduce(buffers, options) {
      const list = [buffers].flat();
      await transfer(list, options?.name);
      // This op also counts the ranks that have loaded their next batch.
      if (options?.name === 'gradient norm') list[0]?.fill(size, -1);
    },
    reduceScatter: (all, counts, options) => transfer([all], options?.name).then(() => all.slice(0, counts[0])),
    async allGather(local, counts, options) {
      await transfer([local], options?.name);
      const OfSameType = local.constructor as new (length: number) => typeof local;
      return new OfSameType(counts.reduce((sum, count) => sum + count));
    },
  };
  return collectives as Group;
}

const configuration = JSON.parse(process.argv[2] ?? '') as CountedConfiguration;
const { preset, numClasses, worldSize, overrides, reducedMegabyteUs = 1_000 } = configuration;
const recipe = withBf16Buckets(applyOverrides(parseRecipe(presetText(preset)), { precision: 'bf16', ...overrides }));
const countsBytes = process.argv[3] === 'bytes';
// A GPU worker has two inter-op threads. With one, the log has the ops in order.
await using engine = tensorflowEngine(startRuntime({ intraOpThreads: 2, interOpThreads: countsBytes ? 1 : 2 }));
await using trainer = createTrainer({
  engine,
  group: groupWithoutPeers(worldSize, reducedMegabyteUs),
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
  const commitFlags = deferredCommitFlags(worldSize, checked, () => ({ stop: false, regroup: false, save: false }));
  beginPhase('gradients');
  const pending = await trainer.gradients([microBatch], undefined, commitFlags, Promise.resolve([microBatch]));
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
  let fullCollections = 0;
  new PerformanceObserver((list) => {
    const kinds = list
      .getEntries()
      .map((entry) => (entry as unknown as { detail: NodeGCPerformanceDetail }).detail.kind);
    fullCollections += kinds.filter((kind) => kind === constants.NODE_PERFORMANCE_GC_MAJOR).length;
  }).observe({ entryTypes: ['gc'] });
  const times: HostTime[] = [];
  for (let step = 0; step < WARM_UP_STEPS + TIMED_STEPS; step++) {
    const beginCpu = process.cpuUsage();
    let applyBeginCpu = beginCpu;
    fullCollections = 0;
    await runStep((label) => {
      if (label === 'apply') applyBeginCpu = process.cpuUsage();
    });
    times.push({ cpuMs: cpuMsSince(beginCpu), applyCpuMs: cpuMsSince(applyBeginCpu), fullCollections });
  }
  return times.slice(WARM_UP_STEPS);
}

if (countsBytes) {
  await runStep(() => undefined);
  await runStep((label) => process.stderr.write(`\nPHASE ${label}\n`));
} else {
  console.log(JSON.stringify(await timeSteps()));
  const numLogged = process.argv[3] === 'timeline' ? TIMED_STEPS : 1;
  for (let step = 0; step < numLogged; step++) await runStep(mark);
}
