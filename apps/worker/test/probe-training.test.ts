// Runs two of `doctor`'s trials in the built worker, because the probe starts TensorFlow with its own options.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { POOL_THREADS } from '@circlet/common';
import { expect, it, onTestFinished } from 'vitest';
import type { TrainingProbe, TrialResult, TrialSettings } from '../src/probe/training.ts';

const TF32_TRIAL = 'matrix products without TF32';

async function probe(settings: Partial<TrialSettings>): Promise<readonly TrialResult[]> {
  const all: TrialSettings = { numGpus: 1, mixedPrecision: 'bf16', isReference: false, seed: 1, ...settings };
  const child = fork(join(import.meta.dirname, '../dist/main.js'), ['probe', 'training', JSON.stringify(all)], {
    execArgv: [],
    env: { ...process.env, UV_THREADPOOL_SIZE: String(POOL_THREADS), CUDA_VISIBLE_DEVICES: '' },
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [{ endpoints }] = (await once(child, 'message')) as [{ endpoints: string[] }];
  child.send({ rank: 0, endpoints: [endpoints] });
  const [answer] = (await once(child, 'message')) as [{ found: TrainingProbe }];
  expect(answer).not.toHaveProperty('failed');
  return answer.found.trials;
}

const embeddingsOf = ({ steps }: TrialResult) =>
  steps.map(({ tensors }) => tensors.filter(({ part }) => part === 'embeddings').map(({ name }) => name));

it("trains the reference on all GPUs' images without any optimization, and embeds with its saved model", async () => {
  const trials = await probe({ isReference: true, numGpus: 2, only: ['mixed precision'] });
  const step = { uses: { xla: false, bf16Buckets: false, mixedPrecision: false }, microBatchSizes: [16, 16] };
  expect(trials).toMatchObject([{ precision: 'fp32', backbone: 'iresnet', steps: [step, step] }]);
  expect(embeddingsOf(trials[0]!)).toEqual([[], ['a saved model']]);
});

it('repeats the named trials with a remedy, keeps their other optimizations, and validates after each step', async () => {
  const only = ['replicated head, activation checkpointing', TF32_TRIAL];
  const trials = await probe({ only, overrides: { xla: false } });
  const step = { uses: { xla: false, bf16Buckets: true }, microBatchSizes: [8, 8] };
  expect(trials).toMatchObject([{ steps: [step, step] }, { name: TF32_TRIAL, losses: [1, 1] }]);
  expect(embeddingsOf(trials[0]!)).toEqual([['validation'], ['validation']]);
});
