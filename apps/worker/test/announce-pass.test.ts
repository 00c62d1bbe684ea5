import { expect, it } from 'vitest';
import { announcePass } from '../src/loop/announce-pass.ts';

/** Returns what is said about blocks of 100 images at 50 images a second, after a minute of compiling. */
function linesOf(numImages: number): string[] {
  const lines: string[] = [];
  let nowMs = 60_000;
  const say = (text: string) => lines.push(text);
  const onShare = announcePass(numImages, 'test images to score step 14', say, () => nowMs);
  for (let numDone = 100; numDone <= numImages; numDone += 100, nowMs += 2_000) onShare(numDone / numImages);
  return lines;
}

it('says what a long pass is for and how long it has left, every two minutes', () => {
  expect(linesOf(10_000)).toEqual([
    'Embedding 10,000 test images to score step 14, at 50.0 images/s: 3 min 8 s left.',
    'Embedding 10,000 test images to score step 14, at 50.0 images/s: 1 min 8 s left.',
  ]);
});

it('says nothing of a pass that is about to end', () => {
  expect(linesOf(900)).toEqual([]);
});
