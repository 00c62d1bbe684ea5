import { expect, it } from 'vitest';
import { rocOfScores } from '../src/roc.ts';
import { scoreBins } from '../src/score-bins.ts';

it('bins the genuine and impostor cosines evenly, including −1 and 1', () => {
  const scores = [1, 0.9, -0.1, -1, 0.1, 0.1, -0.9, -1];
  const same = [1, 1, 1, 1, 0, 0, 0, 0];
  expect(scoreBins(rocOfScores(scores, same), 4)).toEqual({
    numBins: 4,
    genuine: [0.25, 0.25, 0, 0.5],
    impostor: [0.5, 0, 0.5, 0],
  });
});
