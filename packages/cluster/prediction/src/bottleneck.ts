import { type Cluster, hostsOf } from './cluster.ts';
import { type Scenario, stepOf } from './scenario.ts';

/** The resource that limits a simulated training step. */
export interface Bottleneck {
  readonly what: Part | 'computation';
  /** How many seconds longer the step would take if this resource were 10% slower. It is 0 for computation. */
  readonly secondsPerTenth: number;
}

/** A resource of the cluster. A lane is one of a rank's parallel network streams, and addition is summing gradients. */
export type Part =
  'link bandwidth' | 'link latency' | 'lane' | 'memory between workers' | 'addition' | 'slowest worker';

const SLOWDOWN = 1.1;

/** Finds the resource whose slowdown by 10% delays the step most. A speed-up would miss two that limit together. */
export function bottleneckOf(scenario: Scenario, stepSeconds: number, isEfficient: boolean): Bottleneck {
  // A step that already scales well over the workers counts as limited by computation.
  if (isEfficient) return { what: 'computation', secondsPerTenth: 0 };
  const [worst] = slowedScenarios(scenario)
    .map(([what, worse]): Bottleneck => ({ what, secondsPerTenth: stepOf(worse).stepSeconds - stepSeconds }))
    .sort((a, b) => b.secondsPerTenth - a.secondsPerTenth);
  return worst === undefined || worst.secondsPerTenth <= 0 ? { what: 'computation', secondsPerTenth: 0 } : worst;
}

function slowedScenarios(scenario: Scenario): readonly (readonly [Part, Scenario])[] {
  const { cluster, spread } = scenario;
  const { link, localLink } = cluster;
  const withCluster = (change: Partial<Cluster>): Scenario => ({ ...scenario, cluster: { ...cluster, ...change } });
  const slower = (each: Cluster['link']) => ({ ...each, bytesPerSecond: each.bytesPerSecond / SLOWDOWN });
  const { numHosts, perHost } = hostsOf(cluster);
  return [
    ...(numHosts === 1
      ? []
      : ([
          ['link bandwidth', withCluster({ link: slower(link) })],
          ['link latency', withCluster({ link: { ...link, latencySeconds: link.latencySeconds * SLOWDOWN } })],
          ['lane', withCluster({ laneBytesPerSecond: cluster.laneBytesPerSecond / SLOWDOWN })],
        ] as const)),
    ...(perHost === 1 ? [] : ([['memory between workers', withCluster({ localLink: slower(localLink) })]] as const)),
    ['addition', withCluster({ addBytesPerSecond: cluster.addBytesPerSecond / SLOWDOWN })],
    // `spread` is the relative standard deviation of a rank's compute time. More of it makes the slowest rank slower.
    ['slowest worker', { ...scenario, spread: spread * SLOWDOWN }],
  ];
}
