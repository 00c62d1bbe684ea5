import { formatCount, progressBar, progressDisplay, type ProgressStream } from '@circlet/common';
import { imageProgressParts } from '@circlet/common/internal';
import type { PrepareProgress } from '@circlet/data';

/** The bar gets the first of these lengths that fits. */
const BAR_CELLS = [20, 6];
/** The time between two updates in a terminal, and between two lines elsewhere. */
const INTERVAL_MS = { terminal: 200, plain: 10_000 } as const;

/**
 * Shows the progress of a pass over a dataset's images, such as packing them. `numBefore` counts those that an
 * interrupted earlier pass had done. Disposing of it erases the progress line in a terminal.
 */
export function prepareReporter(
  stream: ProgressStream,
  nowMs: () => number,
): Disposable & { update(progress: PrepareProgress): void } {
  const display = progressDisplay(stream, nowMs);
  const startMs = nowMs();
  // Without a terminal, the first line comes only after one interval.
  if (!display.isTerminal) display.isDue(0);
  return {
    update(progress) {
      const { numDone, numItems, numBefore, numDuplicates } = progress;
      if (numBefore > 0 && numDone === numBefore) display.print(`Resuming after ${formatCount(numBefore)} images.`);
      if (!display.isDue(numDone < numItems ? INTERVAL_MS[display.isTerminal ? 'terminal' : 'plain'] : 0)) return;
      const parts = imageProgressParts({ ...progress, numImages: numItems }, (nowMs() - startMs) / 1000);
      if (numDuplicates > 0) parts.push(`${formatCount(numDuplicates)} duplicates`);
      display.show(display.isTerminal ? fitLine(parts, numDone / numItems, display.width) : parts.join('  '));
    },
    [Symbol.dispose]: display[Symbol.dispose],
  };
}

/** Returns as much as fits of `█████░░░░░░░░░░░░░░░  1,280 of 5,000 images  412 images/s  9 s left  3 skipped`. */
function fitLine(parts: readonly string[], fraction: number, width: number): string {
  const withBars = BAR_CELLS.map((cells) => [progressBar(fraction, cells), ...parts]);
  const lines = [...withBars, parts].map((shown) => shown.join('  '));
  return lines.find(({ length }) => length <= width) ?? (parts[0] ?? '').slice(0, width);
}
