import type { Threshold } from '@circlet/common/threshold';
import { expect, it } from 'vitest';
import { decisionRule } from '../src/compare/decide.ts';

const STORED: Threshold = {
  value: 0.4,
  falseAcceptRate: 0.004,
  falseRejectRate: 0.005,
  samePairs: 1_000,
  differentPairs: 20_000,
  crossValidated: true,
  method: '',
  stricter: [{ targetFalseAcceptRate: 0.001, value: 0.6, falseAcceptRate: 0.0011, falseRejectRate: 0.02 }],
  warnings: [],
};

it.each([
  [{}, 0.4, 0.004],
  [{ far: '1e-3' }, 0.6, 0.0011],
  [{ far: '0.01' }, 0.4, 0.004],
  [{ threshold: '0.6' }, 0.6, 0.0011],
  [{ threshold: '0.5' }, 0.5, null],
])('decides by the threshold that %j selects', (choice, threshold, falseAcceptRate) => {
  expect(decisionRule(STORED, choice, '')).toMatchObject({ threshold, falseAcceptRate });
});

it.each([
  [STORED, { far: '0.0001' }],
  [STORED, { far: '' }],
  [STORED, { far: '1' }],
  [STORED, { far: '0.001', threshold: '0.5' }],
  [{ ...STORED, falseAcceptRate: 0, differentPairs: 50, stricter: [] }, { far: '0.01' }],
  [null, { far: '0.01' }],
])('refuses a false accept rate that the model cannot promise (%#)', (stored, choice) => {
  expect(() => decisionRule(stored, choice, '')).toThrow(expect.objectContaining({ code: 'CIRCLET_WORKER_USAGE' }));
});
