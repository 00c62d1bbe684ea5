import { formatBytes, progressBar } from '@circlet/common';
import { phaseWords, type WorkerFacts } from '@circlet/dashboard';
import { workers as formatWorkerCount } from '../membership/describe.ts';

/** In a smaller terminal, the workers' lines would fill most of the screen. */
const MIN_TERMINAL_ROWS = 12;
/** Workers beyond this many lines are summarized in the last one. */
const MAX_LINES = 8;
const HOST_WIDTH = 24;
const BAR_CELLS = 10;

/**
 * Formats one line for each worker, such as `rank 0  gpu-01  computing gradients  step 39  612 MB`. It returns no lines for a single
 * worker or a small terminal.
 */
export function workerLines(
  workers: readonly WorkerFacts[],
  { rows, width }: { readonly rows: number; readonly width: number },
): string[] {
  if (workers.length < 2 || rows < MIN_TERMINAL_ROWS) return [];
  const allFit = workers.length <= MAX_LINES;
  // Lost workers come first, because the user looks for those.
  const ordered = allFit ? workers : workers.toSorted((a, b) => Number(isLost(b)) - Number(isLost(a)));
  const shown = ordered.slice(0, allFit ? MAX_LINES : MAX_LINES - 1);
  const lines = alignColumns(shown.map(cellsOf));
  const others = ordered.slice(shown.length);
  if (others.length > 0) lines.push(`  and ${others.length} more: ${phaseSummary(others)}`);
  return lines.map((line) => line.slice(0, Math.max(0, width)));
}

/** Counts the workers by activity, the most common first, with the progress of the slowest one that reports any. */
export function phaseSummary(workers: readonly WorkerFacts[]): string {
  const [slowest] = workers
    .filter((worker) => worker.shareDone > 0 && !isLost(worker))
    .sort((a, b) => a.shareDone - b.shareDone);
  const counts = new Map<string, number>();
  for (const worker of workers) counts.set(phaseOf(worker), (counts.get(phaseOf(worker)) ?? 0) + 1);
  return [...counts]
    .sort((a, b) => b[1] - a[1])
    .map(([what, count]) => `${formatWorkerCount(count)} ${what}`)
    .join(', ')
    .concat(slowest === undefined ? '' : phaseProgress(slowest));
}

const LONG_PHASES = ['evaluation', 'compiling', 'waiting for the disk'];

/** These phases may take minutes, and so may any phase that reports how much of it is done. */
export function isInLongPhase(worker: WorkerFacts): boolean {
  return (worker.shareDone > 0 || LONG_PHASES.includes(worker.phase)) && !isLost(worker);
}

function alignColumns(table: readonly string[][]): string[] {
  const widths = table.reduce<number[]>(
    (widest, row) => row.map((cell, at) => Math.max(widest[at] ?? 0, cell.length)),
    [],
  );
  return table.map((row) => `  ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join('  ')}`.trimEnd());
}

function cellsOf(worker: WorkerFacts): string[] {
  const { rank, host, step, memoryBytes } = worker;
  return [
    rank < 0 ? 'no rank' : `rank ${rank}`,
    host.length <= HOST_WIDTH ? host : `${host.slice(0, HOST_WIDTH - 1)}…`,
    `${phaseOf(worker)}${phaseProgress(worker)}`,
    step > 0 ? `step ${step}` : '',
    memoryBytes > 0 ? formatBytes(memoryBytes) : '',
  ];
}

function phaseOf(worker: WorkerFacts): string {
  return isLost(worker) ? 'lost' : phaseWords(worker.phase);
}

/** Formats the progress within the phase, such as `████░░░░░░ 40 %`. It is empty if that is unknown. */
function phaseProgress({ shareDone }: WorkerFacts): string {
  return shareDone > 0 ? `  ${progressBar(shareDone, BAR_CELLS)} ${Math.round(100 * shareDone)} %` : '';
}

function isLost({ state }: WorkerFacts): boolean {
  return state === 'lost';
}
