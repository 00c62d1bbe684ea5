import { runSchedule, type ScheduleResult } from './run-schedule.ts';
import type { Schedule } from './schedule.ts';
import type { Plant } from './worker.ts';

/** Shrinking is limited to this many runs, because a schedule with many workers is slow. */
const MAX_RUNS = 60;

/**
 * Minimizes a failing schedule by removing faults, in halves first, while the same invariant still fails.
 *
 * @returns The smallest failing schedule that was found, with its result.
 */
export async function shrink(
  schedule: Schedule,
  result: ScheduleResult,
  plant: Plant | null = null,
): Promise<{ readonly schedule: Schedule; readonly result: ScheduleResult }> {
  let smallest = { schedule, result };
  let numRuns = 0;
  for (let size = Math.ceil(schedule.faults.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let begin = 0; begin < smallest.schedule.faults.length && numRuns < MAX_RUNS;) {
      const { faults } = smallest.schedule;
      const fewer = { ...schedule, faults: [...faults.slice(0, begin), ...faults.slice(begin + size)] };
      const outcome = await runSchedule(fewer, { plant });
      numRuns++;
      if (outcome.problem?.invariant === result.problem?.invariant) smallest = { schedule: fewer, result: outcome };
      else begin += size;
    }
  }
  return smallest;
}
