import { errorText, styleFor } from '@circlet/common';
import { backgroundLog } from '@circlet/common/internal';
import { monotonicMs } from '@circlet/common/internal/clocks';
import type { Reporter } from './reporter.ts';
import { textReporter } from './text-reporter.ts';

/** A task that never coordinates opens no run, so it keeps only this many of its last messages. */
const MAX_HELD_MESSAGES = 1_000;

/**
 * Returns a reporter that also writes a text log with the time of each line. The run's folder does not exist at first,
 * so the lines are held until `logTo` names the file.
 */
export function withRunLog(shown: Reporter): Reporter {
  let held: string[] = [];
  // A failed write needs no warning, because `shown` has the same lines.
  let append = (text: string): void => void (held = [...held.slice(-MAX_HELD_MESSAGES), text]);
  const stream = { write: (text: string) => append(text.replaceAll(/^(?=.)/gm, `${new Date().toISOString()} `)) };
  const logged = textReporter({ stream, style: styleFor({ isTTY: false }, {}), quiet: false, nowMs: monotonicMs });
  const both = [shown, logged];
  return {
    event: (...args) => both.forEach((reporter) => reporter.event(...args)),
    note: (...args) => both.forEach((reporter) => reporter.note(...args)),
    warn: (...args) => both.forEach((reporter) => reporter.warn(...args)),
    progress: (...args) => both.forEach((reporter) => reporter.progress(...args)),
    workers: (...args) => both.forEach((reporter) => reporter.workers(...args)),
    evaluation: (...args) => both.forEach((reporter) => reporter.evaluation(...args)),
    report: (...args) => both.forEach((reporter) => reporter.report(...args)),
    failed(error) {
      logged.note(errorText(error));
      shown.failed(error);
    },
    logTo(path) {
      append = backgroundLog(path);
      append(held.splice(0).join(''));
    },
    [Symbol.dispose]: () => both.forEach((reporter) => reporter[Symbol.dispose]()),
  };
}
