import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { backgroundLog } from '@circlet/common/internal';
import { writeRemedy } from '@circlet/common/internal/files';
import { notFiniteOf } from '@circlet/ledger';
import { type ControlBodies, REFUSED_FILE } from '@circlet/protocol';
import { tryParseJson } from '../run-folder/json-file.ts';

/** A batch whose loss or gradient was not finite is skipped. The protocol and the file's name call that "refused". */
type SkippedBatch = ControlBodies['batchRefused'];

/** Logs skipped non-finite batches to `refused.jsonl` in the run folder, with one line for each rank. */
export interface SkippedBatchLog {
  /** Writes a rank's report to disk unless it is a duplicate. Returns whether it is the first report of this batch. */
  record(skipped: SkippedBatch): boolean;
  readonly count: number;
}

/** Opens the log, or continues a previous coordinator's if `isTakenOver`. Failing writes only warn, and only once. */
export function skippedBatchLog(folder: string, warn: (text: string) => void, isTakenOver = false): SkippedBatchLog {
  const path = join(folder, REFUSED_FILE);
  const before = isTakenOver && existsSync(path) ? readFileSync(path, 'utf8').split(/(?<=\n)/) : [];
  const lines = new Set(before);
  const batches = new Set(before.flatMap(batchOf));
  const onFailing = (error: Error): void => warn(`cannot write ${path}: ${error.message}; ${writeRemedy(error)}`);
  const write = backgroundLog(path, onFailing, /* flush */ true);
  // A killed coordinator may have left half a line, which must not spoil the next one.
  if (/[^\n]$/.test(before.at(-1) ?? '')) write('\n');
  return {
    record(skipped) {
      const { step, batch, rank, loss, gradientNorm, images } = skipped;
      const notFinite = notFiniteOf(skipped);
      // JSON has no NaN.
      const values = { loss: String(loss), gradientNorm: String(gradientNorm) };
      const line = `${JSON.stringify({ step, batch, rank, notFinite, ...values, images })}\n`;
      if (!lines.has(line)) write(line);
      lines.add(line);
      const isFirst = !batches.has(batch);
      batches.add(batch);
      return isFirst;
    },
    get count() {
      return batches.size;
    },
  };
}

/** Parses a line's batch number. A truncated last line gives none, because its worker will resend it. */
function batchOf(line: string): number[] {
  const { batch } = (tryParseJson(line) ?? {}) as { batch?: unknown };
  return typeof batch === 'number' && line.endsWith('\n') ? [batch] : [];
}
