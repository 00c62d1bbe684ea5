import { choiceFor, choosePlan } from '@circlet/collective/internal';
import type { Algorithm, Cluster, StepProfile, Strategy } from '@circlet/prediction';

/** Returns the all-reduce algorithm that a run's own planner would choose for its largest bucket on this cluster. */
export function plannedAlgorithm({ exchanges }: StepProfile, cluster: Cluster, wire: Strategy['wire']): Algorithm {
  const { workers, link, localLink, laneBytesPerSecond, addBytesPerSecond } = cluster;
  const perHost = Math.min(workers, cluster.workersPerHost);
  const hosts = Array.from({ length: Math.ceil(workers / perHost) }, (_, host) =>
    Array.from({ length: perHost }, (_unused, local) => host * perHost + local),
  );
  // A run times a ring, which has one connection on each link. It then times two levels, which have one for each worker,
  // and counts what they take beyond the ring's rate as the cost within a host.
  const secondsPerByte = (connections: number): number =>
    1 / Math.min(link.bytesPerSecond, connections * laneBytesPerSecond);
  const saved = 2 * (1 - 1 / hosts.length) * (secondsPerByte(1) - secondsPerByte(perHost));
  const calibration = {
    latencySeconds: link.latencySeconds,
    secondsPerByte: secondsPerByte(1),
    secondsPerFrame: 0,
    secondsPerSummedByte: 1 / addBytesPerSecond,
    localSecondsPerByte: Math.max(0, (2 * (1 - 1 / perHost)) / localLink.bytesPerSecond - saved),
    localHops: 1,
    streams: 1,
  };
  const largest = Math.max(0, ...exchanges.filter(({ lane }) => lane === 'bulk').map(({ bytes }) => bytes));
  const { algorithm } = choiceFor(choosePlan(calibration, hosts, {}), wire === 'bf16' ? largest / 2 : largest);
  // The simulator has halving-doubling only for powers of two. Two levels take about as few hops.
  return algorithm === 'halving-doubling' && !Number.isInteger(Math.log2(workers)) ? 'two-level' : algorithm;
}
