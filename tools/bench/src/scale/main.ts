import { readFlags, runBench } from '../command-line.ts';
import { assertHostsLinked } from '../links/linked-hosts.ts';
import { columns, row } from '../report.ts';
import { timeCollectives } from './collectives.ts';
import { runOnNodes } from './run.ts';
import { countStep, cpuSecondsOfNode, predictStep } from './table.ts';

const USAGE = `Counts the network traffic of a step with a sharded head on 8 to 512 GPUs, and predicts the step's time. Its other two
forms make nodes from network namespaces, which needs Linux, root and iproute2.

  npx nx run bench:scale

  --compute-ms=N     the device's time for a step, as doctor --gpus --recipe prints it (default 74)
  --network-rate=N   MB that one worker sends in a second with one core, encrypted (default 415)
  --memory-rate=N    the same through shared memory (default 1830); bench:allreduce measures both
  --round-trip-us=N  the host's time for a small op that leaves the graph and returns (default 1000)
  --collectives      time a step's collective ops on nodes of eight ranks instead
  --nodes=N          how many of those nodes (default 8)
  --pairs=N          turns of each side (default 5)
  --peer-python=PATH Python that can import torch, to time Gloo too
  --train            train with 16 workers on four nodes instead, and measure what they send
  --classes=N        trained classes of that run (default 360000)
  --help             this text`;

function parseOptions(args: readonly string[]) {
  const texts = [
    'compute-ms',
    'network-rate',
    'memory-rate',
    'round-trip-us',
    'nodes',
    'pairs',
    'peer-python',
    'classes',
  ];
  const flags = readFlags(args, { texts, switches: ['collectives', 'train'], usage: USAGE });
  if (flags === null) return null;
  const options = {
    speeds: {
      deviceSeconds: flags.count('compute-ms', 74) / 1000,
      networkBytesPerSecond: flags.count('network-rate', 415) * 1e6,
      memoryBytesPerSecond: flags.count('memory-rate', 1830) * 1e6,
      roundTripSeconds: flags.count('round-trip-us', 1000) / 1e6,
    },
    collectives: flags.isSet('collectives'),
    nodes: flags.count('nodes', 8),
    pairs: flags.count('pairs', 5),
    peerPython: flags.text('peer-python') ?? null,
    train: flags.isSet('train'),
    classes: flags.count('classes', 360_000),
  };
  if (options.collectives && options.train) flags.problems.push('choose one of --collectives and --train');
  flags.mustBeRight();
  return options;
}

await runBench(parseOptions, USAGE, async ({ speeds, collectives, nodes, pairs, peerPython, train, classes }) => {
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
    console.log(
      "Counted: the head's hops, and the MB that a node sends. Predicted: the device's waits, the step, a node's cores for its ops, and the share of the step in which the device computes.",
    );
    console.log('GPUs      hops     stats    embed. gradients   head ms   tail ms   step ms     cores efficiency');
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
        columns([speeds.deviceSeconds / stepSeconds], 2);
      console.log(`${String(workers).padEnd(4)}${columns([traffic.hops], 0)}${columns(megabytes, 2)}${predicted}`);
    }
  }
});
