import { expect, it, vi } from 'vitest';
import { formatGpuTrial } from '../../src/doctor/gpu-trial-text.ts';
import { runGpuTrial } from '../../src/doctor/machine/gpu-trial.ts';

it('two worker processes whose host views are copies train to the results of one', async () => {
  vi.stubEnv('CIRCLET_COPY_HOST_VIEWS', '1');
  const trial = await runGpuTrial([null, null]).finally(() => vi.unstubAllEnvs());
  expect(trial.passed, formatGpuTrial(trial, [], [])).toBe(true);
  expect(trial.comparisons.map(({ precision }) => precision)).toEqual([
    'fp32',
    'fp32',
    'bf16',
    'fp32',
    'bf16',
    'bf16',
    'bf16',
    'fp32',
  ]);
});
