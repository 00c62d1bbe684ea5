import type { TrialResult } from './trial.ts';

/**
 * Returns a sentence for each guarantee that a run broke while `circlet chaos` injected faults into it. An empty list
 * means that it passed. The ledger is the run's log of trained samples, which the audit checks for gaps and repeats.
 * `bits` is the bitwise comparison with a run without faults. `growth` and `series` show leaks: the first in each
 * process's memory, descriptors and threads, and the second in the number of Prometheus time series.
 */
export function brokenPromises({ outcomes, failure, audit, bits, growth, series, leftovers }: TrialResult): string[] {
  const unreached = outcomes.filter(({ result }) => result.kind === 'not reached').length;
  return [
    ...(failure === null ? [] : [`the run failed: ${failure}`]),
    ...outcomes.flatMap(({ step, result }) =>
      result.kind === 'stuck' || result.kind === 'failed' ? [`the fault of step ${step}: ${result.reason}`] : [],
    ),
    ...(unreached === 0
      ? []
      : [
          `${unreached} of ${outcomes.length} faults had not started or ended when the run finished. Raise --steps, ` +
            'or schedule the faults earlier.',
        ]),
    ...(audit === null ? ['the run has no ledger'] : audit.findings.map(({ text }) => `audit: ${text}`)),
    ...(bits?.differing ?? []).map((name) => `${name} differs from the run without faults`),
    ...(bits?.unmatched ?? []).map((name) => `${name} exists in only one of the runs with and without faults`),
    ...growth
      .filter(({ isGrown }) => isGrown)
      .map(({ who, name, early, late, unit }) =>
        `${who}: ${name} has grown from ${formatValue(early)} to ${formatValue(late)} ${unit}`.trimEnd(),
      ),
    ...(series.last - series.first > MAX_NEW_SERIES
      ? [`/metrics has grown from ${series.first} to ${series.last} series`]
      : []),
    ...leftovers.map((what) => `left behind: ${what}`),
  ];
}

/** /metrics may gain this many series, because a label such as a failure's kind appears only when that occurs. */
const MAX_NEW_SERIES = 60;

/** Formats an integer as it is, and any other number with one decimal. */
export function formatValue(value: number): string {
  return Number.isInteger(value) ? String(value) : value.toFixed(1);
}
