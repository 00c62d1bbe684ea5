import { stripVTControlCharacters } from 'node:util';
import { duration, formatCount, formatSpeed } from './format.ts';

/** A stream such as `process.stdout`, which may be a terminal. */
export interface ProgressStream {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  write(text: string): unknown;
}

/** Shows progress below a program's other output. Disposing of it erases the progress lines. */
export interface ProgressDisplay extends Disposable {
  readonly isTerminal: boolean;
  /** The longest line that does not wrap. The last column stays free, because some terminals wrap once it is written. */
  readonly width: number;
  /** Throttles updates: returns true, and restarts the interval, if it last did so at least `intervalMs` ago. */
  isDue(intervalMs: number): boolean;
  /** Replaces the progress lines in a terminal, where they must fit `width`. Any other stream gets them appended. */
  show(...lines: readonly string[]): void;
  /** Prints a line that stays, in place of the progress lines. */
  print(text: string): void;
}

/** A terminal that supports synchronized output (mode 2026) draws all between these at once. Others ignore them. */
const BEGIN_FRAME = '\x1b[?2026h';
const END_FRAME = '\x1b[?2026l';
const ERASE_LINE = '\x1b[K';
const ERASE_BELOW = '\x1b[J';
const DEFAULT_COLUMNS = 80;

export function progressDisplay(stream: ProgressStream, nowMs = (): number => performance.now()): ProgressDisplay {
  const isTerminal = stream.isTTY === true;
  let shown: readonly string[] = [];
  let lastDueMs = -Infinity;
  // A notebook's cell and a dumb terminal can only return to the start of the line, and write over it.
  const isOneLine = process.env['JPY_PARENT_PID'] !== undefined || process.env['TERM'] === 'dumb';
  const overwrite = (line: string): string => `\r${line.padEnd(shown[0]?.length ?? 0)}`;
  /** Returns the escape code that moves the cursor to the first progress line. A narrowed terminal may wrap lines. */
  const toTop = (): string => {
    const columns = stream.columns || Infinity;
    const rows = shown.map((line) => Math.max(1, Math.ceil(stripVTControlCharacters(line).length / columns)));
    const rowsAboveCursor = rows.reduce((sum, count) => sum + count, 0) - 1;
    return rowsAboveCursor > 0 ? `\r\x1b[${rowsAboveCursor}A` : '\r';
  };
  const erase = (): void => {
    if (shown.length > 0) stream.write(isOneLine ? `${overwrite('')}\r` : `${toTop()}${ERASE_BELOW}`);
    shown = [];
  };
  const print = (text: string): void => {
    erase();
    stream.write(`${text}\n`);
  };
  return {
    isTerminal,
    get width() {
      return (stream.columns || DEFAULT_COLUMNS) - 1;
    },
    isDue(intervalMs) {
      const now = nowMs();
      if (now - lastDueMs < intervalMs) return false;
      lastDueMs = now;
      return true;
    },
    show(...all) {
      if (!isTerminal) return all.forEach(print);
      const lines = isOneLine ? all.slice(0, 1) : all;
      if (lines.length === shown.length && lines.every((line, index) => line === shown[index])) return;
      const frame = lines.map((line) => `${line}${ERASE_LINE}`).join('\n');
      stream.write(isOneLine ? overwrite(lines.join()) : `${BEGIN_FRAME}${toTop()}${frame}${ERASE_BELOW}${END_FRAME}`);
      shown = lines;
    },
    print,
    [Symbol.dispose]: erase,
  };
}

/** Draws a fraction from 0 to 1 as a bar of `cells` characters, such as `████░░░░░░`. */
export function progressBar(fraction: number, cells: number): string {
  const filled = Math.round(Math.min(1, fraction) * cells);
  return `${'█'.repeat(filled)}${'░'.repeat(cells - filled)}`;
}

/**
 * Shows the progress of a phase, such as `Looking for copies: 40%, 1 min 5 s left`. A short phase shows nothing, and
 * disposing of it erases the line in a terminal. `onShare` takes the share of the work that is done, from 0 to 1.
 */
export function phaseProgress(
  stream: ProgressStream,
  title: string,
  nowMs = (): number => performance.now(),
): Disposable & { readonly onShare: (fraction: number) => void } {
  const display = progressDisplay(stream, nowMs);
  const startMs = nowMs();
  // `isDue(0)` always restarts the throttle's timer, so the first line appears only after one full interval.
  display.isDue(0);
  return {
    onShare(fraction) {
      if (fraction <= 0 || !display.isDue(display.isTerminal ? 500 : 10_000)) return;
      const left = duration(((nowMs() - startMs) * (1 - fraction)) / fraction / 1000);
      display.show(`${title}: ${Math.floor(100 * fraction)}%, ${left} left`.slice(0, display.width));
    },
    [Symbol.dispose]: display[Symbol.dispose],
  };
}

/**
 * Returns the parts of `1,280 of 5,000 images  412 images/s  9 s left  3 skipped`. `numBefore` counts the finished images
 * that an earlier pass had done, and `formatSlow` formats a rate below 10.
 */
export function imageProgressParts(
  {
    numDone,
    numImages,
    numBefore,
    numBroken,
  }: Readonly<Record<'numDone' | 'numImages' | 'numBefore' | 'numBroken', number>>,
  seconds: number,
  formatSlow: (rate: number) => string = formatSpeed,
): string[] {
  const rate = seconds > 0 ? (numDone - numBefore) / seconds : 0;
  const parts = [`${formatCount(numDone)} of ${formatCount(numImages)} images`];
  const speed = rate < 10 ? formatSlow(rate) : formatCount(Math.round(rate));
  if (rate > 0) parts.push(`${speed} images/s`, `${duration((numImages - numDone) / rate)} left`);
  if (numBroken > 0) parts.push(`${formatCount(numBroken)} skipped`);
  return parts;
}
