import { duration } from '@circlet/common';
import type { PrepareProgress } from '@circlet/data';
import { bar } from './bar.ts';
import { liveRegion } from './live-region.ts';

type ProgressStream = Pick<NodeJS.WriteStream, 'write'> & {
  readonly isTTY?: boolean;
  readonly columns?: number;
};

const BAR_CELLS = 20;
const SHORT_BAR_CELLS = 6;
/** Between two states of the line that moves, and between two lines where the output is no terminal. */
const INTERVAL_MS = { live: 200, plain: 10_000 } as const;
/** Of a terminal that does not tell its own. */
const USUAL_COLUMNS = 80;

/**
 * Tells how far a data set is prepared: in a terminal by a line that moves, which disposing takes away; elsewhere by a line now and
 * then, and one at the end.
 */
export function prepareReporter(
  stream: ProgressStream,
  nowMs: () => number,
): Disposable & { tell(progress: PrepareProgress): void } {
  const region = stream.isTTY === true ? liveRegion(stream) : null;
  const intervalMs = INTERVAL_MS[region === null ? 'plain' : 'live'];
  const beganMs = nowMs();
  let toldMs = region === null ? beganMs : -Infinity;
  return {
    tell(progress) {
      const { numDone, numItems, numBefore } = progress;
      if (numBefore > 0 && numDone === numBefore) stream.write(`Resuming after ${count(numBefore)} images.\n`);
      const now = nowMs();
      if (now - toldMs < intervalMs && numDone < numItems) return;
      toldMs = now;
      const parts = partsOf(progress, (now - beganMs) / 1000);
      if (region === null) stream.write(`${parts.join('  ')}\n`);
      // The last column stays free: some terminals go to the next line once it is written.
      else region.show([liveLine(parts, numDone / numItems, (stream.columns || USUAL_COLUMNS) - 1)]);
    },
    [Symbol.dispose]: () => region?.clear(),
  };
}

/** As much as fits: `█████░░░░░░░░░░░░░░░  1,280 of 5,000 images  412 images/s  9 s left  3 corrupt  12 duplicates`. */
function liveLine(parts: readonly string[], share: number, width: number): string {
  const withBars = [BAR_CELLS, SHORT_BAR_CELLS].map((cells) => [bar(share, cells), ...parts]);
  const lines = [...withBars, parts, parts.slice(0, 1)].map((shown) => shown.join('  '));
  return lines.find(({ length }) => length <= width) ?? (parts[0] ?? '').slice(0, Math.max(0, width));
}

function partsOf({ numDone, numItems, numBroken, numDuplicates, numBefore }: PrepareProgress, seconds: number) {
  const rate = seconds > 0 ? (numDone - numBefore) / seconds : 0;
  return [
    `${count(numDone)} of ${count(numItems)} images`,
    ...(rate > 0 ? [`${count(Math.round(rate))} images/s`, `${duration((numItems - numDone) / rate)} left`] : []),
    ...(numBroken > 0 ? [`${count(numBroken)} corrupt`] : []),
    ...(numDuplicates > 0 ? [`${count(numDuplicates)} duplicates`] : []),
  ];
}

export function count(value: number): string {
  return value.toLocaleString('en');
}
