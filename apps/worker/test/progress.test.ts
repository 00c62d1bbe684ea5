import type { JsonValue } from '@circlet/training';
import { describe, expect, it } from 'vitest';
import { failure, naming } from '../../../vitest.matchers.ts';
import { decodeProgress, encodeProgress, initialProgress, checkStepsRemain } from '../src/loop/progress.ts';

describe('decodeProgress', () => {
  it('inverts encodeProgress', () => {
    const best = { step: 3, score: 0.5, path: '/x' };
    const progress = {
      position: 9,
      skippedInRow: 0,
      best,
      validationsSinceBest: 2,
      lastValidatedStep: 8,
      lastFollowedUpStep: 8,
    };
    expect(decodeProgress(encodeProgress(progress), 8)).toEqual(progress);
    expect(decodeProgress(encodeProgress(initialProgress()), 0)).toEqual(initialProgress());
  });

  it.each<JsonValue | undefined>([
    undefined,
    null,
    7,
    'x',
    [],
    { position: -1, best: [], validationsSinceBest: 0.5 },
    { position: '9', best: { step: 3, score: 'high', path: 7 }, validationsSinceBest: null },
  ])('ignores the malformed fields of %j', (value) => {
    expect(decodeProgress(value, 0)).toEqual(initialProgress());
  });
});

it('refuses a run that is shorter than its checkpoint, and notes when nothing is left to train', () => {
  const notes: string[] = [];
  const goOn = (step: number, totalSteps: number): void =>
    checkStepsRemain(step, totalSteps, (text) => void notes.push(text));
  goOn(10, 20);
  expect(notes).toEqual([]);
  goOn(20, 20);
  expect(notes).toEqual([naming(20, '--steps')]);
  expect(() => goOn(20, 10)).toThrow(failure('CIRCLET_WORKER_TRAINED_FURTHER', 20, 10));
});
