import { type Bottleneck, bottleneckOf } from './bottleneck.ts';
import { type Change, changesOf } from './changes.ts';
import { aloneSeconds, GOOD_EFFICIENCY, type Scenario, stepOf } from './scenario.ts';
import type { SimulatedStep } from './simulate.ts';

export interface Prediction extends Pick<SimulatedStep, 'stepSeconds' | 'reduceSeconds'> {
  readonly workers: number;
  /** The throughput of all workers together. */
  readonly imagesPerSecond: number;
  /** A worker's speed as a fraction of its speed when it trains alone. */
  readonly efficiency: number;
  /** The fraction of the all-reduce time that overlaps the backward pass. It is 1 if there is no all-reduce. */
  readonly hiddenShare: number;
  readonly bottleneck: Bottleneck;
  /** The suggested changes of strategy that would speed up the step and raise the efficiency, best first. */
  readonly helps: readonly Help[];
}

export interface Help extends Change {
  /** The throughput with this change, divided by the throughput without it. */
  readonly speedUp: number;
  readonly efficiency: number;
}

/** Smaller gains are within the model's error. */
const MIN_SPEEDUP = 1.01;

/**
 * Predicts a training step's time, efficiency and bottleneck on a cluster. It simulates the step from its timing in a
 * smaller run. @throws ScenarioError
 */
export function predict(scenario: Scenario): Prediction {
  const { profile, cluster, strategy } = scenario;
  const step = stepOf(scenario);
  const microBatchesPerSecond = strategy.accumulation / step.stepSeconds;
  const efficiency = aloneSeconds(scenario) / step.stepSeconds;
  const improvements = changesOf(scenario, step.stepSeconds)
    .map((change): Help => {
      const changed = { ...scenario, strategy: { ...strategy, ...change.strategy } };
      const { stepSeconds } = stepOf(changed);
      return {
        ...change,
        speedUp: changed.strategy.accumulation / stepSeconds / microBatchesPerSecond,
        efficiency: aloneSeconds(changed) / stepSeconds,
      };
    })
    // Accumulation also speeds up a single worker, which is no help in scaling.
    .filter((help) => help.speedUp >= MIN_SPEEDUP && help.efficiency > efficiency)
    .sort((a, b) => b.speedUp - a.speedUp);
  return {
    workers: cluster.workers,
    stepSeconds: step.stepSeconds,
    reduceSeconds: step.reduceSeconds,
    imagesPerSecond: cluster.workers * profile.images * microBatchesPerSecond,
    efficiency,
    hiddenShare: step.reduceSeconds > 0 ? step.hiddenSeconds / step.reduceSeconds : 1,
    bottleneck: bottleneckOf(scenario, step.stepSeconds, efficiency >= GOOD_EFFICIENCY),
    helps: improvements,
  };
}
