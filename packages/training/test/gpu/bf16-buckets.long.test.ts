import { afterEach, expect, it, vi } from 'vitest';
import { stepOfTwoWorkers, updateError } from '../support/gpu-step.ts';

afterEach(() => void vi.unstubAllEnvs());

it('rounds only the gradients with bfloat16 buckets, and keeps replicas equal', async () => {
  vi.stubEnv('CIRCLET_COPY_HOST_VIEWS', '1');
  const plain = await stepOfTwoWorkers({});
  const packed = await stepOfTwoWorkers({ 'collective.bf16Buckets': { megabytes: 0.02 } });
  expect(packed).toMatchObject({ replicasAreEqual: true, stops: [true, true], pending: { loss: plain.pending.loss } });
  // Each term and each sum is rounded by at most 2⁻⁸ of its size.
  expect(updateError(packed, plain)).toBeLessThan(2 ** -8);
  expect(updateError(packed, plain)).toBeGreaterThan(1e-5);
});
