import { expect, it } from 'vitest';
import { stepOfTwoWorkers, updateError } from '../support/gpu-step.ts';

const TIMEOUT_MS = 600_000;

it(
  'computes the same bits when the weights are cast as one vector',
  async () => {
    const overrides = { precision: 'bf16', xla: false, 'optimizer.clipNorm': null };
    const [together, apart] = [await stepOfTwoWorkers(overrides, true), await stepOfTwoWorkers(overrides)];
    expect(together.pending.loss).toBe(apart.pending.loss);
    expect(updateError(together, apart)).toBeLessThan(1e-5);
  },
  TIMEOUT_MS,
);

it(
  'computes the same step when XLA fuses PReLU and Adam, as on a GPU',
  async () => {
    const overrides = { optimizer: { kind: 'adam', learningRate: 1e-2, weightDecay: 0.1, epsilon: 1e-2, clipNorm: 1 } };
    const fused = await stepOfTwoWorkers(overrides, true);
    expect(fused.replicasAreEqual).toBe(true);
    expect(updateError(fused, await stepOfTwoWorkers(overrides))).toBeLessThan(1e-3);
  },
  TIMEOUT_MS,
);

it(
  'computes the same step when XLA compiles the passes between collective ops of both streams',
  async () => {
    const overrides = {
      'head.sharded': true,
      losses: [
        { kind: 'class-circle', gamma: 16, margin: 0.25 },
        { kind: 'pair-circle', gamma: 16, margin: 0.4 },
      ],
    };
    const compiled = await stepOfTwoWorkers({ ...overrides, xla: true });
    expect(compiled).toMatchObject({ replicasAreEqual: true, stops: [true, true] });
    const error = updateError(compiled, await stepOfTwoWorkers(overrides));
    expect(error).toBeLessThan(1e-3);
    // XLA sums in another order, so equal bits would mean that it has compiled nothing.
    expect(error).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);
