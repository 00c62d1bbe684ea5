import { readFlags, runBench } from '../command-line.ts';
import { columns } from '../report.ts';
import { PER_NODE } from './face-r100.ts';
import { type Measurement, type MeasureTask, measureStep, ROLES } from './measure.ts';
import { type HostSpeeds, RANKS_ON_EIGHT_NODES, speedsOf, XEON } from './speeds.ts';
import { countStep, cpuSecondsOfNode, predictStep, type WorkerSpeeds } from './table.ts';

const USAGE = `Counts the network traffic of a step with a sharded head on 8 to 512 GPUs, and predicts the step's time. --measure needs
Linux and 8 GB.

  npx nx run bench:scale

  --images=N         the images of each GPU (default 128, or 64 with --compute-ms)
  --compute-ms=N     the device's time for them, as doctor --gpus --recipe prints it (default: 37 for each 128 images)
  --threads=N        a worker's threads in shared memory, which are half of its CPUs, up to 4 (default 4)
  --nccl-rate=N      predict a run with collective.nccl, whose bus bandwidth within a node is N MB/s
  --measure          first measure the next six values on real ranks of this machine; their defaults are a Xeon's
  --memory-rate=N    MB that one thread all-reduces in a second through shared memory (default ${XEON['memory-rate']})
  --network-rate=N   MB that one worker sends in a second with one core, encrypted (default ${XEON['network-rate']})
  --pipeline-rate=N  the same with a core for each stage (default: ${XEON['pipeline-rate']}, in proportion to --network-rate)
  --copy-rate=N      MB that one thread copies in a second (default ${XEON['copy-rate']})
  --frame-us=N       the main thread's time for a message between nodes (default ${XEON['frame-us']})
  --round-trip-us=N  the host's time for a small op that leaves the graph and returns (default ${XEON['round-trip-us']})
  --steps=N          the steps that --measure times (default 5)
  --help             this text`;

function parseOptions(args: readonly string[]) {
  const rates = Object.keys(XEON);
  const texts = ['images', 'compute-ms', 'threads', 'nccl-rate', ...rates, 'steps'];
  const flags = readFlags(args, { texts, switches: ['measure'], usage: USAGE });
  if (flags === null) return null;
  const images = flags.count('images', flags.text('compute-ms') === undefined ? 128 : 64);
  const given = rates.filter((name) => flags.text(name) !== undefined).map((name) => [name, flags.count(name, 1)]);
  const options = {
    worker: {
      images,
      deviceSeconds: flags.count('compute-ms', Math.ceil((37 * images) / 128)) / 1000,
      threads: flags.count('threads', 4),
      ncclBytesPerSecond: flags.text('nccl-rate') === undefined ? undefined : 1e6 * flags.count('nccl-rate', 1),
    },
    givenSpeeds: Object.fromEntries(given) as Partial<HostSpeeds>,
    measure: flags.isSet('measure'),
    steps: flags.count('steps', 5),
  };
  if (options.worker.threads > 4) flags.problems.push('--threads must be from 1 to 4');
  flags.mustBeRight();
  return options;
}

/** Measures a step's communication on 1, 2 and 8 nodes, and prints the CPU times and the speeds that follow from them. */
async function measureSpeeds(worker: Pick<MeasureTask, 'images' | 'threads'>, numSteps: number): Promise<HostSpeeds> {
  const names = ['all', 'busiest', ...ROLES] as const;
  console.log(`${'CPU ms of a rank'.padEnd(20)}${names.map((name) => name.padStart(10)).join('')}`);
  const measure = async (numNodes: number, perNode: number): Promise<Measurement> => {
    const measured = await measureStep({ ...worker, numNodes, perNode }, numSteps);
    console.log(`${numNodes} × ${perNode} ranks, of at most ${Math.round(measured.peakBytes / 1e6)} MB each`);
    for (const part of ['buckets', 'copy', 'head'] as const) {
      const times = names.map((name) => measured[part][name]);
      console.log(`  ${part.padEnd(18)}${columns(times, 1)}`);
    }
    return measured;
  };
  const oneNode = await measure(1, PER_NODE);
  await measure(2, PER_NODE);
  const speeds = speedsOf(oneNode, await measure(8, RANKS_ON_EIGHT_NODES));
  const flags = Object.entries(speeds).map(([name, value]) => `--${name}=${value}`);
  console.log(`These flags repeat the prediction below: ${flags.join(' ')}`);
  return speeds;
}

await runBench(parseOptions, USAGE, async ({ worker, givenSpeeds, measure, steps }) => {
  const measured = measure ? await measureSpeeds(worker, steps) : XEON;
  const host = { ...measured, ...givenSpeeds };
  const pipelineRate =
    givenSpeeds['pipeline-rate'] ?? (measured['pipeline-rate'] * host['network-rate']) / measured['network-rate'];
  const speeds: WorkerSpeeds = {
    ...worker,
    memoryBytesPerSecond: 1e6 * host['memory-rate'],
    networkBytesPerSecond: 1e6 * host['network-rate'],
    pipelineBytesPerSecond: 1e6 * pipelineRate,
    copyBytesPerSecond: 1e6 * host['copy-rate'],
    frameSeconds: host['frame-us'] / 1e6,
    roundTripSeconds: host['round-trip-us'] / 1e6,
  };
  console.log(
    "Counted: the head's hops, and the MB that a node sends. Predicted: the device's waits, the step, a node's cores for its ops, and the share of the step in which the device computes.",
  );
  console.log(
    'GPUs      hops     stats    embed. gradients   head ms   tail ms   step ms     cores efficiency  images/s',
  );
  for (const workers of [8, 16, 32, 64, 128, 256, 512]) {
    const traffic = await countStep(workers, speeds);
    const megabytes = [traffic.statisticsBytes, traffic.embeddingBytes, traffic.gradientBytes].map(
      (bytes) => bytes / 1e6,
    );
    const { stepSeconds, headWaitSeconds, tailWaitSeconds } = predictStep(workers, speeds);
    const predicted =
      columns(
        [headWaitSeconds, tailWaitSeconds, stepSeconds].map((seconds) => 1000 * seconds),
        0,
      ) +
      columns([cpuSecondsOfNode(traffic, speeds) / stepSeconds], 1) +
      columns([speeds.deviceSeconds / stepSeconds], 2) +
      columns([(workers * speeds.images) / stepSeconds], 0);
    console.log(`${String(workers).padEnd(4)}${columns([traffic.hops], 0)}${columns(megabytes, 2)}${predicted}`);
  }
});
