import type { PrepareProgress } from '@circlet/data';
import { describe, expect, it } from 'vitest';
import { prepareReporter } from '../src/operations/prepare-progress.ts';

/** Returns the output when 500 of 1,000 images are done in ten seconds, 100 of them by an earlier call. */
function written(isTTY: boolean, columns?: number): string[] {
  const texts: string[] = [];
  const stream = {
    isTTY,
    write: (text: string) => texts.push(text) > 0,
    ...(columns === undefined ? {} : { columns }),
  };
  let now = 0;
  using reporter = prepareReporter(stream, () => now);
  const progress: PrepareProgress = { numDone: 100, numItems: 1_000, numBroken: 3, numDuplicates: 0, numBefore: 100 };
  reporter.update(progress);
  now = 100;
  reporter.update({ ...progress, numDone: 164 });
  now = 10_000;
  reporter.update({ ...progress, numDone: 500 });
  return texts;
}

describe('progress of prepare', () => {
  it('prints a line at intervals without a terminal', () => {
    expect(written(false)).toEqual([
      'Resuming after 100 images.\n',
      '500 of 1,000 images  40 images/s  13 s left  3 skipped\n',
    ]);
  });

  it.each([
    [80, '██████████░░░░░░░░░░  500 of 1,000 images  40 images/s  13 s left  3 skipped'],
    [77, '██████████░░░░░░░░░░  500 of 1,000 images  40 images/s  13 s left  3 skipped'],
    [76, '███░░░  500 of 1,000 images  40 images/s  13 s left  3 skipped'],
    [62, '500 of 1,000 images  40 images/s  13 s left  3 skipped'],
    [40, '500 of 1,000 images'],
    [11, '500 of 1,0'],
  ])(
    'is a line that moves in a terminal of %i columns, with as much as fits, and leaves nothing behind',
    (columns, line) => {
      const [before, first, last, ...others] = written(true, columns);
      expect([before, others]).toEqual(['Resuming after 100 images.\n', ['\r\x1b[J']]);
      expect(first).toContain('100 of 1,0');
      expect(last).toContain(`\r${line}\x1b[K`);
    },
  );
});
