import { ALGORITHMS, hostsOf, isPowerOfTwo, type Strategy } from './cluster.ts';
import { canCompress, SUGGESTED_POWER_SGD_RANK } from './power-sgd.ts';
import { aloneSeconds, GOOD_EFFICIENCY, type Scenario, slownessOf } from './scenario.ts';

/** A change to the all-reduce strategy that needs no other hardware. */
export interface Change {
  readonly strategy: Partial<Strategy>;
}

/** This many parallel network streams are suggested. */
const MANY_LANES = 4;

/** Gradient accumulation is suggested up to this factor, because it enlarges the global batch. */
const MAX_ACCUMULATION = 16;

/** Lists the changes that might speed up a simulated training run. Each changes one setting. */
export function changesOf(scenario: Scenario, stepSeconds: number): readonly Change[] {
  const { profile, cluster, strategy } = scenario;
  const { numHosts, perHost } = hostsOf(cluster);
  if (cluster.workers === 1) return [];
  const possible = {
    ring: true,
    'halving-doubling': isPowerOfTwo(cluster.workers, perHost),
    'two-level': numHosts > 1 && perHost > 1,
  };
  const otherAlgorithms = ALGORITHMS.filter((algorithm) => algorithm !== strategy.algorithm && possible[algorithm]);
  return [
    { strategy: { accumulation: accumulationFor(scenario, stepSeconds) } },
    ...(strategy.wire === 'fp32' ? [{ strategy: { wire: 'bf16' } as const }] : []),
    ...(numHosts > 1 && strategy.powerSGDRank === undefined && canCompress(profile)
      ? [{ strategy: { powerSGDRank: SUGGESTED_POWER_SGD_RANK } }]
      : []),
    ...(strategy.lanes < MANY_LANES ? [{ strategy: { lanes: MANY_LANES } }] : []),
    ...otherAlgorithms.map((algorithm) => ({ strategy: { algorithm } })),
  ];
}

/**
 * Doubles the gradient accumulation until a step is nearly as fast as on a single worker. Only the last micro-batch is
 * all-reduced, so each extra one adds just its loading time and the slowest rank's compute time. The estimate ignores
 * collective ops within the forward pass.
 */
function accumulationFor(scenario: Scenario, stepSeconds: number): number {
  const { profile, strategy } = scenario;
  const addedSeconds = profile.dataSeconds + profile.computeSeconds * slownessOf(scenario);
  const isEfficient = (accumulation: number): boolean =>
    aloneSeconds({ profile, strategy: { ...strategy, accumulation } }) >=
    GOOD_EFFICIENCY * (stepSeconds + (accumulation - strategy.accumulation) * addedSeconds);
  let microBatches = 2 * strategy.accumulation;
  while (microBatches < MAX_ACCUMULATION * strategy.accumulation && !isEfficient(microBatches)) microBatches *= 2;
  return microBatches;
}
