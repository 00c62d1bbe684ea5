import { expect, it } from 'vitest';
import { parseThreshold } from '../src/threshold.ts';

it('knows from a stored warning that a threshold was calibrated on trained classes', () => {
  const rates = { value: 0.5, falseAcceptRate: 0.1, falseRejectRate: 0.1 };
  const stored = { ...rates, samePairs: 9, differentPairs: 9, crossValidated: true, method: '', stricter: [] };
  const warning = 'The model was trained on some of these classes, so expect more errors on new classes.';
  const read = (warnings: string[]) => parseThreshold(JSON.stringify({ ...stored, warnings })).hasTrainedClasses;
  expect([read([warning]), read([])]).toEqual([true, undefined]);
});
