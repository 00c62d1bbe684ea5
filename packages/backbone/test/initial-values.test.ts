import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import {
  initialBuffers,
  initialParameters,
  iresnet,
  type IResNetOptions,
  type ParameterSpec,
  resnet50,
} from '../src/index.ts';
import { normalQuantile, randomStream } from '../src/layers/random-stream.ts';

describe('initial values', () => {
  const network = iresnet({ depth: 18, inputShape: [32, 32, 3] });
  const values = initialParameters(network, 42);

  it('fills every parameter of the table in its shape, in order', () => {
    expect([...values.keys()]).toEqual(network.parameters.map(({ name }) => name));
    for (const { name, shape } of network.parameters) {
      expect(values.get(name)).toHaveLength(shape.reduce((a, b) => a * b, 1));
    }
  });

  it('gives the same bits for the same seed, and other bits if any bit of the seed differs', () => {
    const small = iresnet({ depth: 18, widthMultiplier: 0.125, inputShape: [16, 16, 3] });
    const first = initialParameters(small, 7);
    expect(isDeepStrictEqual(initialParameters(small, 7), first)).toBe(true);
    for (const other of [8, 7 + 2 ** 32, -7]) {
      expect(initialParameters(small, other).get('conv1.weight'), String(other)).not.toEqual(first.get('conv1.weight'));
    }
  });

  it('draws convolutions from N(0, 0.1²) and the linear layer from U(±1/√in), as arcface_torch', () => {
    const convolution = moments(values.get('layer4.1.conv2.weight')); // 2.4 million values: deviations of a few 1e-4
    expect(convolution.mean).toBeCloseTo(0, 3);
    expect(convolution.deviation).toBeCloseTo(0.1, 3);
    expect(convolution.kurtosis).toBeCloseTo(3, 1);
    const bound = 1 / Math.sqrt(512 * 2 * 2);
    const linear = moments(values.get('fc.weight'));
    expect(linear.largest).toBeLessThanOrEqual(Math.fround(bound));
    expect(linear.deviation / (bound / Math.sqrt(3))).toBeCloseTo(1, 2);
    expect(moments(values.get('fc.bias')).largest).toBeLessThanOrEqual(Math.fround(bound));
  });

  it('starts norms at 1 and 0, PReLU at 0.25, statistics at 0 and 1', () => {
    const only = (role: ParameterSpec['role']) =>
      new Set(
        network.parameters.filter((spec) => spec.role === role).flatMap(({ name }) => [...(values.get(name) ?? [])]),
      );
    expect(only('norm-scale')).toEqual(new Set([1]));
    expect(only('norm-offset')).toEqual(new Set([0]));
    expect(only('prelu')).toEqual(new Set([0.25]));
    const buffers = initialBuffers(network);
    expect(new Set(buffers.get('bn1.running_mean'))).toEqual(new Set([0]));
    expect(new Set(buffers.get('bn1.running_var'))).toEqual(new Set([1]));
    expect(buffers.size).toBe(network.buffers.length);
  });

  it('initializes the convolutions of ResNet50 with Kaiming normal and fan_out', () => {
    const reId = initialParameters(resnet50({ pooling: 'gem-learned' }), 1);
    expect(moments(reId.get('layer4.0.conv2.weight')).deviation).toBeCloseTo(Math.sqrt(2 / (9 * 512)), 4);
    expect(moments(reId.get('layer4.0.downsample.0.weight')).deviation).toBeCloseTo(Math.sqrt(2 / 2048), 4);
    expect(reId.get('pool.p')).toEqual(Float32Array.of(3));
  });
});

describe('the options of an IResNet', () => {
  const shape = { depth: 18, widthMultiplier: 0.25, inputShape: [16, 16, 3] } as const;
  const usual = initialParameters(iresnet(shape), 1);
  const changedBy = (options: IResNetOptions) =>
    new Map(
      [...initialParameters(iresnet({ ...shape, ...options }), 1)].filter(
        ([name, values]) => !isDeepStrictEqual(values, usual.get(name)),
      ),
    );

  it('zero the scale of the last batch norm in each block with an identity shortcut, and nothing else', () => {
    const changed = changedBy({ zeroInitResidual: true });
    expect([...changed.keys()]).toEqual([1, 2, 3, 4].map((stage) => `layer${stage}.1.bn3.weight`));
    expect(new Set([...changed.values()].flatMap((values) => [...values]))).toEqual(new Set([0]));
  });

  it("set the embedding's bias, and nothing else", () => {
    expect(changedBy({ embeddingBias: 1.5 })).toEqual(new Map([['features.bias', new Float32Array(512).fill(1.5)]]));
  });
});

describe('the distribution of initial weights', () => {
  const network = iresnet({ depth: 10, widthMultiplier: 0.25, inputShape: [32, 32, 3] });
  const [first, second] = [1, 2].map((seed) => initialParameters(network, seed));
  const [convolution, linear] = ['layer3.0.conv2.weight', 'fc.weight'].map((name) => first!.get(name)!);

  /** Abramowitz and Stegun, 26.2.17, which is exact to 1e-7. */
  function normalCdf(x: number): number {
    const t = 1 / (1 + 0.2316419 * Math.abs(x));
    const series = [1.330274429, -1.821255978, 1.781477937, -0.356563782, 0.31938153].reduce(
      (sum, b) => (sum + b) * t,
      0,
    );
    const tail = (Math.exp((-x * x) / 2) / Math.sqrt(2 * Math.PI)) * series;
    return x < 0 ? tail : 1 - tail;
  }

  it.each([
    ['a convolution', convolution!, (x: number) => normalCdf(x / 0.1)],
    ['the linear layer', linear!, (x: number) => (x * Math.sqrt(128 * 2 * 2) + 1) / 2],
  ])("passes a Kolmogorov–Smirnov test against PyTorch's for %s", (_, values, cdf) => {
    const distance = values
      .toSorted()
      .reduce((most, x, at) => Math.max(most, Math.abs(cdf(x) - at / values.length)), 0);
    // A sample of the right distribution exceeds 1.95 once in a thousand times.
    expect(distance * Math.sqrt(values.length)).toBeLessThan(1.95);
  });

  it.each([
    ['the next output channel', convolution!.subarray(1)],
    ['the next input channel', convolution!.subarray(64)],
    ['the next layer', first!.get('layer4.0.conv1.weight')!],
    ['the next seed', second!.get('layer3.0.conv2.weight')!],
  ])('is uncorrelated with %s', (_, other) => {
    const count = Math.min(convolution!.length, other.length);
    const sum = convolution!.subarray(0, count).reduce((total, x, at) => total + x * other[at]!, 0);
    expect(Math.abs(sum / 0.1 ** 2 / Math.sqrt(count))).toBeLessThan(4);
  });
});

describe('random stream', () => {
  // Python: statistics.NormalDist().inv_cdf(p).
  it.each([
    [1e-300, -37.0470962993612],
    [1e-12, -7.034483825301132],
    [1e-9, -5.9978070150076865],
    [1.1641532182693481e-10, -6.337957754553789],
    [0.0001, -3.71901648545568],
    [0.01, -2.3263478740408408],
    [0.0749, -1.4402382675279632],
    [0.0751, -1.4388253927525398],
    [0.2, -0.8416212335729142],
    [0.4999, -0.0002506628300880075],
    [0.6, 0.2533471031357998],
    [0.9, 1.2815515655446008],
    [0.925, 1.439531470938456],
    [0.99, 2.3263478740408408],
    [0.99999, 4.26489079392384],
  ])('has the normal quantile of %d at %d', (p, expected) => {
    expect(Math.abs(normalQuantile(p) / expected - 1)).toBeLessThan(1e-14);
  });

  it('follows sfc32 word by word', () => {
    // Python: the generator written out with arithmetic modulo 2^32, seed 42, twelve rounds dropped.
    const stream = randomStream(42);
    const words = Array.from({ length: 4 }, () => stream.uniform() * 2 ** 32 - 0.5);
    expect(words).toEqual([1264412219, 1947509147, 3919439299, 1251167922]);
  });
});

function moments(values: Float32Array = new Float32Array()) {
  const mean = values.reduce((sum, v) => sum + v, 0) / values.length;
  let [second, fourth, largest] = [0, 0, 0];
  for (let index = 0; index < values.length; index++) {
    const v = values[index] as number;
    const square = (v - mean) * (v - mean);
    second += square;
    fourth += square * square;
    largest = Math.max(largest, Math.abs(v));
  }
  const variance = second / values.length;
  return { mean, deviation: Math.sqrt(variance), kurtosis: fourth / values.length / variance ** 2, largest };
}
