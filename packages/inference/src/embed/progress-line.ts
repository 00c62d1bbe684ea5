import { duration, formatCount } from '@circlet/common';
import type { EmbeddedBlock } from './embed-images.ts';

/** The progress of embedding a data set. */
export interface EmbedProgress {
  readonly numDone: number;
  readonly numImages: number;
  /** How many of the finished images an earlier call had embedded. */
  readonly numBefore: number;
  readonly numBroken: number;
}

export type ProgressStream = Pick<NodeJS.WriteStream, 'write' | 'isTTY'> & { readonly columns?: number };

/** The width of a terminal that does not report its own. */
const DEFAULT_COLUMNS = 80;

/** The time between two lines of a log, and between two redraws in a terminal. */
const SECONDS_BETWEEN = { lines: 10, updates: 0.2 } as const;

/** Formats a line such as `1,280 of 5,000 images  412 images/s  9 s left  3 corrupt`. */
export function embedProgress({ numDone, numImages, numBefore, numBroken }: EmbedProgress, seconds: number): string {
  const rate = seconds > 0 ? (numDone - numBefore) / seconds : 0;
  const parts = [`${formatCount(numDone)} of ${formatCount(numImages)} images`];
  if (rate > 0) parts.push(`${rateText(rate)} images/s`, `${duration((numImages - numDone) / rate)} left`);
  if (numBroken > 0) parts.push(`${formatCount(numBroken)} corrupt`);
  return parts.join('  ');
}

/** Shows progress by redrawing one line in a terminal, and otherwise by printing a line at intervals. */
export function progressDisplay(
  stream: ProgressStream,
  nowMs: () => number,
): { update(progress: EmbedProgress): void; end(): void } {
  const startMs = nowMs();
  const isTerminal = stream.isTTY;
  let shownMs = isTerminal ? -Infinity : startMs;
  let isOpen = false;
  return {
    update(progress) {
      const now = nowMs();
      const isDue = now - shownMs >= 1000 * (isTerminal ? SECONDS_BETWEEN.updates : SECONDS_BETWEEN.lines);
      if (!isDue && !(isTerminal && progress.numDone === progress.numImages)) return;
      shownMs = now;
      isOpen = isTerminal;
      const line = embedProgress(progress, (now - startMs) / 1000);
      // A line that reaches the last column wraps, and its first half would not be erased.
      const width = (stream.columns || DEFAULT_COLUMNS) - 1;
      stream.write(isTerminal ? `\r\x1b[K${line.slice(0, width)}` : `${line}\n`);
    },
    end() {
      if (isOpen) stream.write('\n');
      isOpen = false;
    },
  };
}

export function rateText(rate: number): string {
  return rate < 10 ? rate.toFixed(1) : formatCount(Math.round(rate));
}

/** Passes blocks on, and shows the progress after each has been consumed. `before` is the progress at the start. */
export async function* withProgress(
  blocks: AsyncIterable<EmbeddedBlock>,
  stream: ProgressStream,
  before: Omit<EmbedProgress, 'numDone'>,
  onProgress?: (progress: EmbedProgress) => void,
): AsyncGenerator<EmbeddedBlock> {
  const progress = progressDisplay(stream, () => performance.now());
  let { numBroken } = before;
  try {
    for await (const block of blocks) {
      yield block;
      numBroken += block.broken.length;
      const done = { ...before, numDone: block.next, numBroken };
      progress.update(done);
      onProgress?.(done);
    }
  } finally {
    progress.end();
  }
}
