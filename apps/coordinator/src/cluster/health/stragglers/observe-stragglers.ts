import { commandLine } from '@circlet/common';
import type { RunDirectory } from '../../run-folder/run-directory.ts';
import type { ReportedStraggler } from '../../output/report.ts';
import type { Reporter } from '../../output/reporter.ts';
import type { CoordinatorMetrics } from '../../telemetry/metrics.ts';
import type { TimingReport } from './rank-timings.ts';
import { addTimings, type Member, NO_STRAGGLER, type AnnouncedStraggler } from './watch.ts';

/** Reports stragglers to the user, the metrics, events.jsonl and the report. */
export interface StragglerObserver {
  /** Adds the step timings of the worker `from`, which is one of the process group's `members`. */
  pace(members: readonly Member[], from: string, timing: TimingReport): void;
  /** All stragglers so far, for the report. The current one has no `lastStep`. */
  readonly seen: readonly ReportedStraggler[];
}

const REMEDIES = {
  input: 'Check the storage and the free cores of that host, or raise --decoders.',
  compute: "Check that device's temperature and clock speed, and that the worker has free cores, or train without it.",
  host: 'Stop the other programs on that host, or train without it.',
  network: `Look for other traffic on that link, and measure it with '${commandLine('doctor')} --bind=tcp://HOST:PORT'.`,
};

export function observeStragglers(
  reporter: Pick<Reporter, 'note' | 'warn'>,
  metrics: Pick<CoordinatorMetrics, 'straggler'>,
  log: RunDirectory['log'],
): StragglerObserver {
  let state = NO_STRAGGLER;
  const seen: ReportedStraggler[] = [];
  const end = ({ straggler: { rank, cause } }: AnnouncedStraggler, step: number): void => {
    const last = seen.pop();
    if (last !== undefined) seen.push({ ...last, lastStep: step });
    log('straggler is over', { rank, cause, step });
  };
  return {
    seen,
    pace(members, from, timing) {
      const { state: next, change } = addTimings(state, members, from, timing);
      state = next;
      if (change === null) return;
      const { before, step } = change;
      if (before !== null) end(before, step);
      if (change.kind === 'began') {
        const { straggler, firstStep } = change.announced;
        const { rank, cause, ratio, text } = straggler;
        seen.push({ rank, cause, text, firstStep, lastStep: null });
        log('straggler', { rank, cause, ratio, text, firstStep });
        const isFirstOfCause = seen.filter((earlier) => earlier.cause === cause).length === 1;
        reporter.warn(isFirstOfCause ? `${text}. ${REMEDIES[cause]}` : text);
      } else {
        reporter.note(`The straggler, ${change.before.straggler.who}, keeps up with the others again.`);
      }
      const current = state.announced?.straggler;
      const host = members.find(({ rank }) => rank === current?.rank)?.host ?? '';
      metrics.straggler(current === undefined ? null : { ...current, host });
    },
  };
}
