import * as tf from '@tensorflow/tfjs';
import { describe, expect, it, vi } from 'vitest';
import * as library from '../src/index.ts';
import { recordWarnings, useDevice } from './support/warnings.ts';

const { arcFaceLoss, circleLoss, classCircleLoss, classHead, classHeadOfParts, layersLoss, shardedClassHead } = library;

const embeddings = tf.randomNormal([8, 6], 0, 1, 'float32', 3);
const weights = tf.randomNormal([4, 6], 0, 1, 'float32', 4);
const labels = [0, 0, 1, 1, 2, 2, 3, 3];

const warnings = recordWarnings();

describe("Circle loss's defaults", () => {
  const pair = (options: library.CircleOptions) => circleLoss(options)(embeddings, labels).loss.arraySync();
  const head = (options: library.ClassCircleOptions) =>
    classHead(classCircleLoss(options))(embeddings, weights, labels).loss.arraySync();

  it.each([{}, { gamma: 64 }, { margin: 0.1 }, { detach: false }])('hold beside %j', (options) => {
    expect(pair(options)).toBe(pair({ gamma: 80, margin: 0.4, ...options }));
    expect(head(options)).toBe(head({ gamma: 256, margin: 0.25, ...options }));
    expect(warnings).toEqual([]);
  });

  it('give the optima and margins that are left out by Eq. 8', () => {
    const five = { gamma: 80, optimumPositive: 1.1, optimumNegative: -0.25, deltaPositive: 0.75, deltaNegative: 0.25 };
    expect(pair({ margin: 0.25, optimumPositive: 1.1 })).toBe(pair(five));
    expect(pair({ margin: 0.25 })).not.toBe(pair(five));
  });

  it("include the miners' options", () => {
    expect(pair({ mining: { kind: 'semi-hard' } })).toBe(pair({ mining: { kind: 'semi-hard', margin: 0.2 } }));
    const kind = 'multi-similarity';
    expect(pair({ mining: { kind } })).toBe(pair({ mining: { kind, epsilon: 0.1 } }));
  });
});

describe('a warning about options', () => {
  const factories = Object.entries(library).filter(([name]) => /(?<!^layers)Loss$/.test(name));

  it.each(factories)('comes from %s only for an unknown one', (name, factory) => {
    const create = factory as (options?: object) => unknown;
    create();
    create({ nonsense: 1 });
    expect(warnings).toEqual([expect.stringMatching(new RegExp(`^${name}: .*"nonsense" is ignored. The options`))]);
  });

  it.each<[() => unknown, RegExp]>([
    [() => circleLoss({ detatch: false } as never), /"detatch".*"detach"/],
    [() => arcFaceLoss({ scale: 30 } as never), /"scale".*"gamma"/],
    [() => library.softmaxLoss({ label_smoothing: 0.1 } as never), /"label_smoothing".*"labelSmoothing"/],
    [() => circleLoss({ mining: { kind: 'semi-hard', marign: 1 } as never }), /"marign".*"margin"/],
    [() => library.pairLossOfParts(circleLoss(), { of: 2, frist: 1 } as never), /"frist".*"first"/],
    [() => circleLoss({ gamma: 0.4, margin: 80 }), /swapped/],
    [() => library.amSoftmaxLoss({ gamma: 0.35, margin: 64 }), /gamma and margin swapped/],
    [() => library.unifiedLoss({ gamma: 0.35, margin: 80 }), /gamma and margin swapped/],
    [() => library.proxyAnchorLoss({ alpha: 0.1, margin: 32 }), /alpha and margin swapped/],
    [() => circleLoss(64 as never), /64 is ignored.*gamma/],
  ])('says what was meant: %$', (create, warning) => {
    create();
    expect(warnings).toEqual([expect.stringMatching(warning)]);
  });
});

describe('labels beyond the classes', () => {
  const stray = [0, 0, 1, 1, 2, 2, 4, -1];
  const WARNING = expect.stringMatching(/2 of 8 labels, such as 4, .* 0 to 3\b/) as string;
  const logits = tf.randomUniform([8, 4], -1, 1, 'float32', 5);
  const shard = { firstClass: 2, numClasses: 4, gather: (row: tf.Tensor2D) => row };
  const calls: Record<string, (loss: library.ShardableLoss, given: number[]) => unknown> = {
    logits: (loss, given) => loss(logits, given),
    'a head': (loss, given) => classHead(loss)(embeddings, weights, Int32Array.from(given)),
    parts: (loss, given) => classHeadOfParts(classHead(loss), { of: 2 })(embeddings, weights, given),
    'a shard': (loss, given) => shardedClassHead(loss, shard)(embeddings, weights.slice(2), given),
    layers: (loss, given) => layersLoss(loss)(tf.tensor(given), logits),
  };

  it('are left out, with one warning for a tensor on the host', () => {
    const head = classHead(library.subCenterArcFaceLoss({ centers: 2 }));
    const run = () => head(embeddings, weights.tile([2, 1]), tf.tensor1d(stray, 'int32')).valid_B.arraySync();
    expect([run(), run()]).toEqual(Array(2).fill([1, 1, 1, 1, 1, 1, 0, 0]));
    expect(warnings).toEqual([WARNING]);
  });

  it.each(Object.entries(calls))('draw a warning on any backend as an array, through %s', async (_name, call) => {
    await useDevice();
    warnings.length = 0;
    for (const loss of [arcFaceLoss(), library.proxyAnchorLoss()]) {
      call(loss, labels);
      call(loss, stray);
    }
    expect(warnings).toEqual([WARNING, WARNING]);
  });

  it('are not read from a device', async () => {
    await useDevice();
    const tensor = tf.tensor1d(stray, 'int32');
    const read = vi.spyOn(tensor, 'dataSync');
    arcFaceLoss()(logits, tensor);
    expect(read).not.toHaveBeenCalled();
  });
});

it('tf.dispose frees all that a loss returns', () => {
  const before = tf.memory().numTensors;
  tf.dispose([circleLoss()(embeddings, labels), classHead(arcFaceLoss())(embeddings, weights, labels)]);
  expect(tf.memory().numTensors).toBe(before);
});
