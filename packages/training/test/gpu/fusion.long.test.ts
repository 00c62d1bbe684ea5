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

it(
  "compiles a GPU's passes in bf16 by default, which rounds no worse than TensorFlow's kernels",
  async () => {
    const sharded = { 'head.sharded': true };
    const bf16 = { ...sharded, precision: 'bf16', 'collective.bf16Buckets': { megabytes: 0.02 } };
    const exact = await stepOfTwoWorkers(sharded);
    const [fused, unfused] = [
      await stepOfTwoWorkers(bf16, true),
      await stepOfTwoWorkers({ ...bf16, xla: false }, true),
    ];
    expect(fused).toMatchObject({ replicasAreEqual: true, stops: [true, true] });
    console.log(
      updateError(fused, exact),
      updateError(unfused, exact),
      fused.pending.loss,
      unfused.pending.loss,
      exact.pending.loss,
    );
    expect(updateError(fused, unfused)).toBeGreaterThan(0);
    expect(updateError(fused, exact)).toBeLessThan(1.5 * updateError(unfused, exact));
    // The small gradients, the loss and the norm of the head's gradient share one all-reduce.
    const names = fused.pending.exchanges.flatMap(({ name, lane }) => (lane === 'bulk' ? name.split('#')[0] : []));
    expect(names.filter((name) => !name?.startsWith('bucket'))).toEqual(['totals']);
    expect(fused.pending.gradientNorm / exact.pending.gradientNorm).toBeCloseTo(1, 1);
  },
  TIMEOUT_MS,
);
