import { stripVTControlCharacters } from 'node:util';
import { describe, expect, it } from 'vitest';
import { embedProgress, progressLine } from '../../src/embed/progress-line.ts';

const at = (numDone: number, numBroken = 0) => ({ numDone, numImages: 5000, numBefore: 1000, numBroken });

/** Returns the output, without escape sequences, of updates at these times in milliseconds. */
function written(isTTY: boolean, times: readonly number[], columns?: number): string {
  let [text, now] = ['', 0];
  const stream = { isTTY, columns, write: (piece: string) => (text += piece) !== '' } as never;
  const display = progressLine(stream, () => now);
  times.forEach((time, index) => {
    now = time;
    display.update(at(index === times.length - 1 ? 5000 : 2000));
  });
  display.end();
  return stripVTControlCharacters(text);
}

describe('progress of embedding', () => {
  it('shows the speed of this call alone, and the remaining time', () => {
    expect(embedProgress(at(2000, 3), 4)).toBe('2,000 of 5,000 images  250 images/s  12 s left  3 skipped');
    expect(embedProgress(at(1003), 2)).toBe('1,003 of 5,000 images  1.5 images/s  44 min 25 s left');
    expect(embedProgress(at(1000), 0)).toBe('1,000 of 5,000 images');
  });

  it('redraws one line in a terminal, and leaves the last one there', () => {
    const last = '5,000 of 5,000 images  2,000 images/s  0 s left';
    expect(written(true, [1000, 1001, 2000])).toBe(
      `\r2,000 of 5,000 images  1,000 images/s  3 s left\r${last}\r${last}\n`,
    );
  });

  it('is cut one column short of the terminal width', () => {
    expect(written(true, [2000], 25)).toBe('\r5,000 of 5,000 images  2\r5,000 of 5,000 images  2\n');
  });

  it('prints a line every ten seconds without a terminal, and none for a short job', () => {
    expect(written(false, [1000, 2000])).toBe('');
    expect(written(false, [1000, 10_000, 11_000])).toBe('2,000 of 5,000 images  100 images/s  30 s left\n');
  });
});
