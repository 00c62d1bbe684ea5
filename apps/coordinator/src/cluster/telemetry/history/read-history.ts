import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readTextFile } from '@circlet/common';
import { EVENTS_FILE, HISTORY_FILE } from '../../run-folder/file-names.ts';
import { readIfPresent } from '../../run-folder/status-file.ts';
import { parseHistory, type RunHistory } from './history-format.ts';
import { MAX_HISTORY_BYTES } from './limits.ts';

/** Reads the history in a run folder, or returns null if it has none. @throws UsageError */
export function readHistory(folder: string): RunHistory | null {
  const path = join(folder, HISTORY_FILE);
  if (!existsSync(path)) return null;
  const history = parseHistory(readTextFile('the history of a run', path, MAX_HISTORY_BYTES), path);
  if (history.work.earlierJobs !== undefined) return history;
  // A file without `earlierJobs` has the CPU time and the FLOPs of its longest job, which are no totals of several.
  const numJobs = readIfPresent(join(folder, EVENTS_FILE))?.match(/"event":"training"/g)?.length ?? 1;
  const unknown = numJobs > 1 ? { processorSeconds: null, flops: null } : {};
  const trainSeconds = history.steps.columns.seconds.at(-1) ?? 0;
  const [firstStep = 1, lastStep = 1] = [history.steps.columns.step[0], history.steps.columns.step.at(-1)];
  // The mean batch size stands in for the last one.
  const lastBatchSize = Math.round(history.work.images / (lastStep - firstStep + history.steps.stride));
  return { ...history, work: { ...history.work, trainSeconds, lastBatchSize, ...unknown } };
}

/** Tells whether a history begins with the run's first step. That of a run which was resumed without one does not. */
export function coversWholeRun({ steps }: Pick<RunHistory, 'steps'>): boolean {
  const [firstStep = Infinity] = steps.columns.step;
  return firstStep <= steps.stride;
}
