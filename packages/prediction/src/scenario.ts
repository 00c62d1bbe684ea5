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

/** A cluster scales well if each worker reaches this fraction of the speed that it has when it trains alone. */
export const GOOD_EFFICIENCY = 0.95;

/** Simulates a step. Collective ops (`exchanges`) wait for the slowest rank, so every rank gets its expected speed. */
export function stepOf(scenario: Scenario): SimulatedStep {
  const { profile, cluster, strategy } = scenario;
  const slowness = slownessOf(scenario);
  const exchanges = profile.exchanges.map((each) => ({ ...each, readySeconds: each.readySeconds * slowness }));
  const slowed = { ...profile, exchanges, computeSeconds: profile.computeSeconds * slowness };
  return simulate(slowed, cluster, strategy);
}

/** Returns one worker's step time alone. `settleSeconds` covers the weights' hash and the gradient norm. */
export function aloneSeconds({ profile, strategy }: Pick<Scenario, 'profile' | 'strategy'>): number {
  const { dataSeconds, computeSeconds, settleSeconds, applySeconds } = profile;
  return strategy.accumulation * (dataSeconds + computeSeconds) + settleSeconds + applySeconds;
}

/** Returns the expected factor by which the slowest rank's compute time exceeds the profile's. */
export function slownessOf({ cluster, spread }: Pick<Scenario, 'cluster' | 'spread'>): number {
  return 1 + spread * expectedMaximum(cluster.workers);
}
