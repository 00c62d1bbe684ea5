import { duration, median, type Style } from '@circlet/common';
import type { FaultOutcome } from './inject-faults.ts';
import type { Growth } from './growth.ts';
import { formatValue } from './promises.ts';
import { describeFault } from './schedule.ts';
import type { TrialResult } from './trial.ts';

/** Formats a fault's outcome, with the times until it was noticed, a step was applied, and all workers were back. */
export function formatFault({ planned, step, result, ...recovery }: FaultOutcome, style: Style): string {
  const what = `step ${String(step).padStart(6)}  ${describeFault(planned.fault)}`;
  switch (result.kind) {
    case 'recovered': {
      const times = [
        ['noticed', recovery.noticedMs],
        ['next step', recovery.resumedMs],
        ['all together', recovery.wholeMs], // The group is whole once all workers are back.
      ] as const;
      const durations = times.flatMap(([name, ms]) => (ms === null ? [] : [`${name} ${milliseconds(ms)}`]));
      return `${what}: ${durations.join(', ')}`;
    }
    case 'impossible':
      return style.dim(`${what}: not possible here: ${result.reason}`);
    case 'not reached':
      return style.warning(`${what}: the run finished before this fault was over`);
    default:
      return style.warning(`${what}: ${result.reason}`);
  }
}

/**
 * Formats the result of `circlet chaos`, which injects faults into a training run. `broken` lists violated guarantees.
 * A generation is one process group. The audit checks the log of trained samples (the ledger, whose positions are
 * samples) for gaps and repeats. `bits` compares the final weights with those of a run without faults. `growth` shows
 * leaks of memory or threads, and `leftovers` lists the processes and files that outlived the run.
 */
export function formatTrial(result: TrialResult, broken: readonly string[], style: Style): string {
  const { outcomes, audit, bits: comparison, growth, series, leftovers } = result;
  const recovered = outcomes.filter((outcome) => outcome.result.kind === 'recovered');
  const impossible = outcomes.flatMap(({ result }) => (result.kind === 'impossible' ? [result.reason] : []));
  return [
    style.bold(
      broken.length === 0
        ? `Passed: the run recovered from ${formatFaultCount(recovered.length)}, and the result is as if there had been none.`
        : `Failed: the run broke ${broken.length} of its guarantees.`,
    ),
    ...broken.map((text) => `  ${style.warning(text)}`),
    '',
    row('faults', formatCountsByKind(recovered)),
    ...(impossible.length === 0
      ? []
      : [row('impossible', `${formatFaultCount(impossible.length)} not possible here: ${impossible[0]}`)]),
    row('noticed', formatMedianAndMax(recovered.map(({ noticedMs }) => noticedMs))),
    row('next step', formatMedianAndMax(recovered.map(({ resumedMs }) => resumedMs))),
    row(
      'together',
      `${formatMedianAndMax(recovered.map(({ wholeMs }) => wholeMs))}; a killed worker is restarted after 2 s`,
    ),
    row(
      'steps',
      `${result.steps} in ${duration(result.seconds)}, ${result.generations} generations; ` +
        `${result.stepsAbandoned} abandoned in progress, ${result.stepsRepeated} repeated`,
    ),
    row(
      'samples',
      audit === null
        ? 'no ledger'
        : `${audit.trainedPositions} checked by the audit, ${audit.abandonedPositions} abandoned: ${audit.isProven ? 'each planned sample was trained exactly once' : 'not proven'}`,
    ),
    row(
      'bits',
      comparison === null
        ? 'not compared'
        : `${comparison.bits} of weights and optimizer state compared: ${comparison.differing.length === 0 ? 'equal' : 'they differ'}`,
    ),
    ...growth.map((entry) => row(entry.who, growthLine(entry))),
    row('/metrics', `${series.first} series at the start, ${series.last} at the end`),
    row('left', leftovers.length === 0 ? 'no process, socket, shared memory or temporary file' : leftovers.join(', ')),
  ].join('\n');
}

function growthLine({ name, early, late, unit, isGrown }: Growth): string {
  return `${name} ${formatValue(early)} → ${formatValue(late)} ${unit}${isGrown ? ': grown' : ''}`.trimEnd();
}

function formatCountsByKind(outcomes: readonly FaultOutcome[]): string {
  const kinds = outcomes.map(({ planned }) => planned.fault.kind);
  const counts = [...new Set(kinds)].map((kind) => `${kind} ${kinds.filter((other) => other === kind).length}`);
  return `${outcomes.length}${counts.length === 0 ? '' : `: ${counts.join(', ')}`}`;
}

function formatMedianAndMax(all: readonly (number | null)[]): string {
  const values = all.filter((value) => value !== null);
  if (values.length === 0) return 'nothing to measure';
  return `median ${milliseconds(median(values))}, slowest ${milliseconds(Math.max(...values))}, of ${values.length}`;
}

function milliseconds(ms: number): string {
  return ms < 1_000 ? `${ms.toFixed(0)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

function formatFaultCount(count: number): string {
  return `${count} fault${count === 1 ? '' : 's'}`;
}

function row(name: string, text: string): string {
  return `  ${name.padEnd(13)}${text}`;
}
