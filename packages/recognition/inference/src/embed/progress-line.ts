import { formatCount, progressDisplay, type ProgressStream } from '@circlet/common';
import { imageProgressParts } from '@circlet/common/internal';
import type { EmbeddedBlock } from './embed-images.ts';

/** The progress of embedding a data set. */
export interface EmbedProgress {
  readonly numDone: number;
  readonly numImages: number;
  /** How many of the finished images an earlier call had embedded. */
  readonly numBefore: number;
  readonly numBroken: number;
}

/** The time between two lines of a log, and between two redraws in a terminal. */
const LOG_INTERVAL_MS = 10_000;
const REDRAW_INTERVAL_MS = 200;

/** Formats a line such as `1,280 of 5,000 images  412 images/s  9 s left  3 skipped`. */
export function embedProgress(progress: EmbedProgress, seconds: number): string {
  return imageProgressParts(progress, seconds, rateText).join('  ');
}

/** Redraws one line in a terminal, which stays there after `end`. Elsewhere it prints a line at intervals. */
export function progressLine(
  stream: ProgressStream,
  nowMs = (): number => performance.now(),
): { update(progress: EmbedProgress): void; end(): void } {
  const display = progressDisplay(stream, nowMs);
  const startMs = nowMs();
  let drawn: string | null = null;
  return {
    update(progress) {
      const elapsedMs = nowMs() - startMs;
      const line = embedProgress(progress, elapsedMs / 1000);
      if (!display.isTerminal) {
        if (elapsedMs >= LOG_INTERVAL_MS && display.isDue(LOG_INTERVAL_MS)) display.print(line);
      } else if (display.isDue(REDRAW_INTERVAL_MS) || progress.numDone === progress.numImages) {
        drawn = line.slice(0, display.width);
        display.show(drawn);
      }
    },
    end() {
      if (drawn !== null) display.print(drawn);
      drawn = null;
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
  const progress = progressLine(stream);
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
