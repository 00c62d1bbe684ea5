import { failure, naming } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs';
import '@tensorflow/tfjs-backend-wasm';
import { beforeAll, describe, expect, it } from 'vitest';
import * as library from '../src/index.ts';
import recorded from './golden/torch-memory.json' with { type: 'json' };
import { deviation, float2D } from './support/tensors.ts';

const { circleLoss, crossBatchMemory, multiSimilarityLoss, pairLossOfParts, tripletLoss } = library;
const { capacity, dimension, batches, cases } = recorded;
const SIZE = { capacity, dimension };

describe.each(['wasm', 'cpu'])('a cross-batch memory on the %s backend', (backend) => {
  beforeAll(async () => void (await tf.setBackend(backend)));

  it.each([
    ['circle', circleLoss()],
    ['multi-similarity', multiSimilarityLoss({ epsilon: null })],
    ['triplet-hard', tripletLoss()],
  ] as const)("has pytorch-metric-learning's values and PyTorch's gradients: %s", (name, loss) => {
    const criterion = crossBatchMemory(loss, SIZE);
    // The second pass checks `reset`, and ids that float32 cannot hold.
    for (const firstId of [0, 2 ** 30]) {
      for (const [step, { embeddings, labels }] of batches.entries()) {
        const ids = labels.map((label) => firstId + label);
        const { value, grad } = tf.valueAndGrad((x) => criterion(x, ids).loss)(float2D(embeddings));
        const expected = cases[name][step]!;
        expect(deviation([...value.dataSync()], [expected.loss])).toBeLessThan(1e-5);
        expect(deviation([...grad.dataSync()], expected.gradient)).toBeLessThan(1e-4);
      }
      criterion.reset();
    }
    criterion.dispose();
  });

  it('survives minimize and tidy, is not trained, and leaks nothing', () => {
    const embeddings = tf.variable(float2D(batches[0]!.embeddings));
    const optimizer = tf.train.sgd(0.01);
    const numTensors = tf.memory().numTensors;
    const criterion = crossBatchMemory(circleLoss(), SIZE);
    const objective = () => criterion(embeddings, [0, 0, 1, 1]).loss;
    const first = tf.tidy(() => objective().arraySync());
    for (let step = 0; step < 20; step++) optimizer.minimize(objective);
    expect(tf.tidy(() => objective().arraySync())).toBeLessThan(first / 2);
    tf.tidy(() => void expect(Object.keys(tf.variableGrads(objective).grads)).toEqual([embeddings.name]));
    expect(tf.memory().numTensors).toBe(numTensors + 2);
    criterion.dispose();
    expect(tf.memory().numTensors).toBe(numTensors);
    expect(objective).toThrow(failure({ code: 'CIRCLET_LOSS_INPUT', argument: 'memory' }, 'disposed'));
    embeddings.dispose();
  });
});

describe('a cross-batch memory', () => {
  it('refuses a batch that does not fit, and stays as it was', () => {
    const criterion = crossBatchMemory(circleLoss(), SIZE);
    const call = (step: number) => criterion(float2D(batches[step]!.embeddings), batches[step]!.labels);
    call(0);
    expect(() => criterion(tf.ones([12, dimension]), new Int32Array(12))).toThrow(
      failure({ code: 'CIRCLET_LOSS_INPUT' }, 'capacity', 12, 11),
    );
    expect(() => criterion(tf.ones([2, 3]), [0, 0])).toThrow(failure({ argument: 'memory' }, 3, dimension));
    expect(call(1).loss.arraySync()).toBeCloseTo(cases.circle[1]!.loss, 3);
  });

  it.each<[string, unknown]>([
    ['N-pair', library.nPairLoss()],
    ['lifted structure', library.liftedStructureLoss()],
    ['HDC', library.hdcLoss()],
    ['BIER', library.bierLoss()],
    ['parts of one of them', pairLossOfParts(library.nPairLoss(), { of: 2 })],
    ['a class-level loss', library.arcFaceLoss()],
    ['another memory', crossBatchMemory(circleLoss(), SIZE)],
    ["a user's loss with two parameters", (x: tf.Tensor, y: tf.Tensor) => circleLoss()(x, y)],
  ])('refuses a loss that would ignore it: %s', (_name, loss) => {
    expect(() => crossBatchMemory(loss as never, SIZE)).toThrow(failure({ code: 'CIRCLET_LOSS_OPTIONS' }, 'no memory'));
  });

  it('goes around a loss of parts, and not inside one', () => {
    for (const loss of [library.abeLoss({ learners: 2 }), pairLossOfParts(library.contrastiveLoss(), { of: 2 })]) {
      const [criterion, first, second] = [crossBatchMemory(loss, SIZE), batches[0]!, batches[1]!];
      criterion(float2D(first.embeddings), first.labels);
      const memory = library.remember(library.emptyMemory(4, dimension), float2D(first.embeddings), first.labels);
      const [x, y] = [float2D(second.embeddings), second.labels];
      expect(criterion(x, y).loss.arraySync()).toBeCloseTo(loss(x, y, memory).loss.arraySync(), 5);
      expect(() => pairLossOfParts(criterion, { of: 2 })).toThrow('crossBatchMemory(pairLossOfParts');
    }
  });

  it('names its missing options', () => {
    expect(() => crossBatchMemory(circleLoss(), undefined as never)).toThrow(
      failure({ problems: [naming('capacity'), naming('dimension')] }),
    );
  });
});
