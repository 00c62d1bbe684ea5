import type { Cluster, Strategy } from './cluster.ts';
import type { StepProfile } from './profile.ts';
import { simulate, type SimulatedStep } from './simulate.ts';

/** The input of a prediction: a measured step, a cluster and an all-reduce strategy. */
export interface Scenario {
  readonly profile: StepProfile;
  readonly cluster: Cluster;
  readonly strategy: Strategy;
  /** The standard deviation of a rank's compute time over the steps, as a fraction of it. */
  readonly spread: number;
}

/** The integral covers this many standard deviations on each side. Beyond that, the normal density is below 1e-14. */
const NUM_DEVIATIONS = 8;

const INTEGRATION_STEPS = 4_000;

/** A cluster scales well if each worker reaches this fraction of the speed that it has when it trains alone. */
export const GOOD_EFFICIENCY = 0.95;

/** Simulates a step with all ranks as slow as the expected slowest, for which collective ops wait. */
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

/**
 * Returns the expected maximum of `count` standard normal values, E[max] = ∫ x d(Φ(x)ᶜᵒᵘⁿᵗ), by the trapezoidal rule.
 * It is 0.56 for 2 values and 2.5 for 100. This models stragglers, because a step ends with its slowest rank.
 */
export function expectedMaximum(count: number): number {
  const width = (2 * NUM_DEVIATIONS) / INTEGRATION_STEPS;
  let leftCdf = 0;
  let expected = 0;
  let leftDensity = density(-NUM_DEVIATIONS);
  for (let step = 1; step <= INTEGRATION_STEPS; step++) {
    const x = step * width - NUM_DEVIATIONS;
    const rightDensity = density(x);
    const rightCdf = Math.min(1, leftCdf + ((leftDensity + rightDensity) / 2) * width);
    expected += (x - width / 2) * (rightCdf ** count - leftCdf ** count);
    leftCdf = rightCdf;
    leftDensity = rightDensity;
  }
  return count === 1 ? 0 : expected;
}

function density(x: number): number {
  return Math.exp((-x * x) / 2) / Math.sqrt(2 * Math.PI);
}
