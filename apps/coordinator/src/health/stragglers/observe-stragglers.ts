import type { RunDirectory } from '../../run-folder/run-directory.ts';
import type { ReportedStraggler } from '../../output/report.ts';
import type { Reporter } from '../../output/reporter.ts';
import type { CoordinatorMetrics } from '../../telemetry/metrics.ts';
import type { Pace } from './rank-pace.ts';
import { hearPace, type Member, QUIET, type Standing } from './watch.ts';

/** Tells the user, the metrics, the run's log and its report who holds the others up. */
export interface StragglerObserver {
  /** What a rank has told. */
  pace(members: readonly Member[], from: string, pace: Pace): void;
  readonly seen: readonly ReportedStraggler[];
}

export function observeStragglers(
  reporter: Pick<Reporter, 'note' | 'warn'>,
  metrics: Pick<CoordinatorMetrics, 'straggler'>,
  log: RunDirectory['log'],
): StragglerObserver {
  let state = QUIET;
  const seen: ReportedStraggler[] = [];
  const end = ({ straggler: { rank, cause } }: Standing, step: number): void => {
    const last = seen.pop();
    if (last !== undefined) seen.push({ ...last, lastStep: step });
    log('straggler is over', { rank, cause, step });
  };
  return {
    seen,
    pace(members, from, pace) {
      const { state: next, change } = hearPace(state, members, from, pace);
      state = next;
      if (change === null) return;
      const { before, step } = change;
      if (before !== null) end(before, step);
      if (change.kind === 'began') {
        const { straggler, firstStep } = change.standing;
        const { rank, cause, ratio, text } = straggler;
        seen.push({ rank, cause, text, firstStep, lastStep: null });
        log('straggler', { rank, cause, ratio, text, firstStep });
        reporter.warn(text);
      } else {
        reporter.note(`The straggler, ${change.before.straggler.who}, keeps up with the others again.`);
      }
      metrics.straggler(state.standing?.straggler ?? null);
    },
  };
}
