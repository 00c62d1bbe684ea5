import { expect, it } from 'vitest';
import { assertAgreement } from '../../src/step/agreement.ts';
import { errorWith } from '../support/messages.ts';

const step = { network: 'r18', batch: 8, precision: 'fp32' } as const;
const ours = { loss: 220.6789, gradientNorm: 1599.35 };

it('accepts a first step that differs only by rounding', () => {
  expect(() => assertAgreement(step, ours, { loss: 220.7, gradientNorm: 1605 })).not.toThrow();
});

it('accepts the gradient norms that an H200 gave for ResNet50 in bf16, and only for that network', () => {
  const compare = (network: 'reid50' | 'r100') => () =>
    assertAgreement(
      { network, batch: 64, precision: 'bf16' },
      { loss: 136, gradientNorm: 22_548 },
      { loss: 136, gradientNorm: 17_758 },
    );
  expect(compare('reid50')).not.toThrow();
  expect(compare('r100')).toThrow(errorWith('Error', 'gradient norm'));
});

it.each([
  ['another loss', { ...ours, loss: 221 }, ['r18 b8 fp32', 'loss', 220.6789, 221]],
  ['the same loss of another gradient', { ...ours, gradientNorm: 1500 }, [1599.35, 1500]],
  ['no loss', { ...ours, loss: NaN }, ['loss', NaN]],
])('refuses %s', (_, peer, says) => {
  expect(() => assertAgreement(step, ours, peer)).toThrow(errorWith('Error', ...says));
});
