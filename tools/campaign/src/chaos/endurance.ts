import type { Campaign } from '../campaign.ts';
import { type Faults, runChaos } from './run-chaos.ts';

const STEPS = 200_000;
/** In each period of this many steps, a worker is suspended once and killed once. */
const PERIOD = 1_000;
/** A reduced campaign trains at least this many steps, with a shorter period. */
const FEWEST_STEPS = 400;

/** These settings speed up the steps. No bits are compared, and a class-level loss needs no all-gather. */
const QUICKER = ['deterministic=false', 'losses=[{ kind: class-circle, gamma: 64, margin: 0.25 }]'].map(
  (value) => `--set=${value}`,
);

/** Trains tiny steps for hours while workers keep failing, to find leaks. */
export const endurance: Campaign = {
  name: 'endurance',
  about: `${STEPS} steps of two workers, which change every ${PERIOD / 2}: nothing grows`,
  run: (options) => runChaos(endurancePlan(options.size), options),
  replay: () => Promise.resolve(null),
};

/** Returns the schedule and the length of the run for this fraction of the full campaign. */
export function endurancePlan(size: number): Faults {
  const steps = Math.max(FEWEST_STEPS, Math.round(STEPS * size));
  const period = Math.min(PERIOD, steps / 2);
  // Worker 0 is never disturbed, so its memory at the end shows any leak.
  const schedule = [`every ${period} steps from ${period / 2} stop 1 for 3 s`, `every ${period} steps kill 1`];
  // In a short run, one worker would otherwise finish alone before the other is back.
  const waiting = steps < 2 * PERIOD ? ['--min-workers=2'] : [];
  return { schedule, steps, workers: 2, flags: ['--skip-comparison', ...waiting, ...QUICKER] };
}
