import { readFlags, runBench } from '../command-line.ts';
import { assertHostsLinked } from '../links/linked-hosts.ts';
import { columns, row } from '../report.ts';
import { timeCollectives } from './collectives.ts';
import { PER_NODE } from './face-r100.ts';
import { type Measurement, type MeasureTask, measureStep, ROLES } from './measure.ts';
import { runOnNodes } from './run.ts';
import { type HostSpeeds, RANKS_ON_EIGHT_NODES, speedsOf, XEON } from './speeds.ts';
import { countStep, cpuSecondsOfNode, predictStep, type WorkerSpeeds } from './table.ts';

const USAGE = `Counts the network traffic of a step with a sharded head on 8 to 512 GPUs, and predicts the step's time. --measure needs
Linux and 8 GB. --collectives and --train make nodes from network namespaces, which needs Linux, root and iproute2.

  npx nx run bench:scale

  --images=N         the images of each GPU (default 128, or 64 with --compute-ms)
  --compute-ms=N     the device's time for them, as doctor --gpus --recipe prints it (default: 148 for each 128 images)
  --threads=N        a worker's threads in shared memory, which are half of its CPUs, up to 4 (default 4)
  --measure          first measure the next six values on real ranks of this machine; their defaults are a Xeon's
  --memory-rate=N    MB that one thread all-reduces in a second through shared memory (default ${XEON['memory-rate']})
  --network-rate=N   MB that one worker sends in a second with one core, encrypted (default ${XEON['network-rate']})
  --pipeline-rate=N  the same with a core for each stage (default: ${XEON['pipeline-rate']}, in proportion to --network-rate)
  --copy-rate=N      MB that one thread copies in a second (default ${XEON['copy-rate']})
  --frame-us=N       the main thread's time for a message between nodes (default ${XEON['frame-us']})
  --round-trip-us=N  the host's time for a small op that leaves the graph and returns (default ${XEON['round-trip-us']})
  --collectives      time a step's collective ops on nodes of eight ranks instead
  --nodes=N          how many of those nodes (default 8)
  --pairs=N          turns of each side, or measured steps (default 5)
  --peer-python=PATH Python that can import torch, to time Gloo too
  --train            train with 16 workers on four nodes instead, and measure what they send
  --classes=N        trained classes of that run (default 360000)
  --help             this text`;

function parseOptions(args: readonly string[]) {
  const rates = Object.keys(XEON);
  const texts = ['images', 'compute-ms', 'threads', ...rates, 'nodes', 'pairs', 'peer-python', 'classes'];
  const flags = readFlags(args, { texts, switches: ['measure', 'collectives', 'train'], usage: USAGE });
  if (flags === null) return null;
  const images = flags.count('images', flags.text('compute-ms') === undefined ? 128 : 64);
  const given = rates.filter((name) => flags.text(name) !== undefined).map((name) => [name, flags.count(name, 1)]);
  const options = {
    worker: {
      images,
      deviceSeconds: flags.count('compute-ms', Math.ceil((148 * images) / 128)) / 1000,
      threads: flags.count('threads', 4),
    },
    givenSpeeds: Object.fromEntries(given) as Partial<HostSpeeds>,
    measure: flags.isSet('measure'),
    collectives: flags.isSet('collectives'),
    nodes: flags.count('nodes', 8),
    pairs: flags.count('pairs', 5),
    peerPython: flags.text('peer-python') ?? null,
    train: flags.isSet('train'),
    classes: flags.count('classes', 360_000),
  };
  if ([options.measure, options.collectives, options.train].filter(Boolean).length > 1)
    flags.problems.push('choose one of --measure, --collectives and --train');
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

await runBench(parseOptions, USAGE, async (options) => {
  const { worker, givenSpeeds, measure, collectives, nodes, pairs, peerPython, train, classes } = options;
  if (collectives || train) await assertHostsLinked();
  if (collectives) {
    console.log(`${''.padEnd(16)}   seconds      Gloo    × Gloo`);
    for (const [part, { seconds, peerSeconds, ratio }] of Object.entries(
      await timeCollectives(nodes, pairs, peerPython),
    )) {
      console.log(row(part, [seconds, peerSeconds, ratio]));
    }
  } else if (train) {
    const { workers, stepBytes, savingBytes, headBytes, losses, lossesAlone } = await runOnNodes(classes);
    const megabytes = (bytes: number): number => bytes / 1e6;
    console.log(`${workers} workers, ${megabytes(headBytes)} MB of class weights`);
    console.log(row('MB a step', stepBytes.map(megabytes)));
    console.log(row('MB for saving', savingBytes.map(megabytes)));
    console.log(
      `${'first losses'.padEnd(16)}${columns(losses, 5)}\n${'of one worker'.padEnd(16)}${columns(lossesAlone, 5)}`,
    );
  } else {
    const measured = measure ? await measureSpeeds(worker, pairs) : XEON;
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
  }
});
