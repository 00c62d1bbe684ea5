import type { JsonValue } from '@circlet/training';
import { describe, expect, it } from 'vitest';
import { decodeProgress, encodeProgress, initialProgress } from '../src/loop/progress.ts';

const RESTORED = { ...initialProgress(), checkpointedStep: 0 };

describe('decodeProgress', () => {
  it('inverts encodeProgress', () => {
    const best = { step: 3, score: 0.5, fingerprint: { 'validation.metric': '"map"' } };
    const progress = {
      ...initialProgress(),
      position: 9,
      sparedSteps: [2],
      pretrained: { source: '/weights.pth', sha256: 'a1' },
      firstModel: { sha256: 'b2', score: 0.25, promisingScore: 0.2, fingerprint: best.fingerprint },
      best,
      checkpointedBest: best,
      validationsSinceBest: 2,
      validatedStep: 8,
      checkpointedStep: 8,
      clock: { stepOffset: -4, sampleOffset: 8, warmupScale: 0.5, headStart: 2, backboneStart: 3 },
    };
    expect(decodeProgress(encodeProgress(progress, 8), 8)).toEqual(progress);
    expect(decodeProgress(encodeProgress(initialProgress(), 0), 0)).toEqual(RESTORED);
  });

  it.each(['isValidationOwed', 'isValidationPostponed'])('begins a resumed run with a validation if %s', (key) => {
    expect(decodeProgress({ [key]: true }, 8).validatedStep).toBe(7);
  });

  it('leaves the best score of an earlier release without a fingerprint, so that it is migrated', () => {
    const best = { step: 3, score: 0.5 };
    expect(decodeProgress({ best }, 8).best).toStrictEqual(best);
  });

  it.each<JsonValue | undefined>([
    undefined,
    null,
    7,
    'x',
    [],
    { position: -1, best: [], validationsSinceBest: 0.5 },
    { position: '9', best: { step: 3, score: 'high', path: 7 }, validationsSinceBest: null },
    { sparedSteps: [-1, '2'], pretrained: { source: '/weights.pth' }, clock: { stepOffset: 1 } },
    { pretrained: { sha256: 'a1' }, firstModel: { score: 0.25, promisingScore: 0.2 } },
    { firstModel: { sha256: 'b2', promisingScore: 0.2 } },
    { firstModel: { sha256: 'b2', score: 0.25 } },
  ])('ignores the malformed fields of %j', (value) => {
    expect(decodeProgress(value, 0)).toEqual(RESTORED);
  });
});
