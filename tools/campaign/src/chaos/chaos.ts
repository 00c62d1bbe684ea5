import type { Campaign } from '../campaign.ts';
import { type Faults, runChaos } from './run-chaos.ts';

const FAULTS = 100;
/**
 * Each fault gets this many steps. The run waits for a lost worker, so it cannot finish before all faults were
 * injected.
 */
const STEPS_EACH = 12;
/** These steps follow the last fault, so that it ends and a checkpoint is saved before the run finishes. */
const LAST_STEPS = 60;
const WORKERS = 4;

/** Injects random faults of every kind into a run with four workers. */
export const chaos: Campaign = {
  name: 'chaos',
  about: `${FAULTS} faults of all kinds to four workers: same bits, nothing lost, nothing left behind`,
  run: (options) => runChaos(chaosPlan(options.size), options),
  replay: () => Promise.resolve(null),
};

/** Returns the schedule and the length of the run for this fraction of the full campaign. */
export function chaosPlan(size: number): Faults {
  const faults = Math.max(1, Math.round(FAULTS * size));
  const [from, to] = [20, 20 + STEPS_EACH * faults];
  return {
    schedule: [`${faults} random faults from step ${from} to ${to}`],
    steps: to + LAST_STEPS,
    workers: WORKERS,
    flags: [`--min-workers=${WORKERS}`],
  };
}
