import type { Cluster, Strategy } from './cluster.ts';
import type { StepProfile } from './profile.ts';
import { simulate, type SimulatedStep } from './simulate.ts';
import { expectedMaximum } from './stragglers.ts';

/** The input of a prediction: a measured step, a cluster and an all-reduce strategy. */
export interface Scenario {
  readonly profile: StepProfile;
  readonly cluster: Cluster;
  readonly strategy: Strategy;
  /** The standard deviation of a rank's compute time over the steps, as a fraction of it. */
  readonly spread: number;
}

/**
 * From this scaling efficiency on (a worker's speed relative to training alone), computation is the only bottleneck.
 */
export const GOOD_EFFICIENCY = 0.95;

/** Simulates a step with every rank as slow as the slowest is expected to be, because the all-reduce waits for it. */
export function stepOf(scenario: Scenario): SimulatedStep {
  const { profile, cluster, strategy } = scenario;
  const slowness = slownessOf(scenario);
  const exchanges = profile.exchanges.map((each) => ({ ...each, readySeconds: each.readySeconds * slowness }));
  const slowed = { ...profile, exchanges, computeSeconds: profile.computeSeconds * slowness };
  return simulate(slowed, cluster, strategy);
}

/** Returns the step time of a single worker with the same gradient accumulation. */
export function aloneSeconds({ profile, strategy }: Pick<Scenario, 'profile' | 'strategy'>): number {
  const { dataSeconds, computeSeconds, settleSeconds, applySeconds } = profile;
  return strategy.accumulation * (dataSeconds + computeSeconds) + settleSeconds + applySeconds;
}

/** Returns the expected factor by which the slowest rank's compute time exceeds the profile's. */
export function slownessOf({ cluster, spread }: Pick<Scenario, 'cluster' | 'spread'>): number {
  return 1 + spread * expectedMaximum(cluster.workers);
}
