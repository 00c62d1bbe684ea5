import { pino } from 'pino';
import { rateMeter } from './rate-meter.ts';
import type { Reporter } from './reporter.ts';

const MAX_UNWRITTEN_BYTES = 1 << 26;

/** Prints one JSON object on each line of standard output, for machines. */
export function jsonReporter(nowMs: () => number): Reporter {
  // The log is synchronous, so that no line is lost when the process ends right after it.
  const destination = pino.destination({ dest: 1, sync: true, maxLength: MAX_UNWRITTEN_BYTES });
  // A closed terminal or a full disk must not end the run.
  destination.on('error', () => undefined);
  const log = pino({ base: null, messageKey: 'event', timestamp: pino.stdTimeFunctions.isoTime }, destination);
  return eventReporter((event, fields, level = 'info') => log[level](fields, event), nowMs);
}

/** Turns everything that a run reports into named events with plain fields. */
export function eventReporter(
  emit: (event: string, fields: object, level?: 'info' | 'warn' | 'error') => void,
  nowMs: () => number,
): Reporter {
  const rateOf = rateMeter();
  return {
    event: (event, fields = {}) => emit(event, fields),
    note: (text) => emit('note', { text }),
    warn: (text) => emit('warning', { text }, 'warn'),
    progress({ seconds, ...progress }, run) {
      const phases = Object.fromEntries(seconds.map((entry) => [entry.phase, entry.seconds]));
      const { isMeasured: _followsFromWarmUp, ...rate } = rateOf({ seconds, ...progress }, run, nowMs());
      emit('step', { ...progress, totalSteps: run.totalSteps, ...rate, seconds: phases });
    },
    workers: () => undefined,
    evaluation: ({ scores, threshold: _inReport, choice: _alsoInReport, ...rest }) =>
      emit('evaluation', { ...rest, scores: Object.fromEntries(scores.map(({ name, value }) => [name, value])) }),
    report: (report, directory, page) => emit('report', { ...report, directory, page }),
    failed: ({ name, message }) => emit('failed', { name, text: message }, 'error'),
    [Symbol.dispose]: () => undefined,
  };
}
