import { firstInTest } from '@circlet/testing/cases';
import { pattern } from '@circlet/testing/golden-values';
import * as tf from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it } from 'vitest';
import type { ForwardContext } from '../src/index.ts';
import { build, golden } from './support/golden.ts';
import {
  context,
  dot,
  expectClose,
  expectGradientsOfPyTorch,
  expectNear,
  images,
  length,
  QUICK_GRADIENT_CASES,
  titled,
  useCpuBackend,
} from './support/parity.ts';

beforeAll(useCpuBackend);

describe.each(firstInTest(4, titled(golden.cases)))('%s', (_, one) => {
  const network = build(one);

  it('has the parameters and running statistics of PyTorch, in its order', () => {
    expect(network.parameters.map(({ name }) => name)).toEqual(Object.keys(one.gradients));
    expect(network.buffers.map(({ name }) => name)).toEqual(Object.keys(one.statistics));
  });

  it('embeds as PyTorch with running statistics', () => {
    tf.tidy(() => {
      const { embeddings_BD } = network.forward(images(one), context(network, one, { training: false }));
      expectClose(embeddings_BD.dataSync(), one.inference.flat());
    });
  });

  it('embeds the same with its batch norms folded', () => {
    tf.tidy(() => {
      const plain = context(network, one, { training: false });
      const expected = network.forward(images(one), plain).embeddings_BD.dataSync();
      const given: Record<string, tf.Tensor | undefined> = { ...plain.parameters, ...plain.buffers };
      const read = new Set<string>();
      const folded = Object.fromEntries(
        network.folded.map(({ name, shape, value }) => {
          const tensor = value((source) => {
            read.add(source);
            return given[source] as tf.Tensor;
          });
          expect(tensor.shape, name).toEqual(shape);
          return [name, tensor];
        }),
      );
      expect([...read].sort()).toEqual(Object.keys(given).sort());
      const forward = { ...plain, parameters: folded, buffers: folded, folded: true };
      const actual = network.forward(images(one), forward).embeddings_BD.dataSync();
      const scale = Math.max(...expected.map(Math.abs));
      const worst = Math.max(...expected.map((value, index) => Math.abs(value - (actual[index] ?? NaN))));
      // The same sums, rounded elsewhere, through twenty layers and more: 1e-6 as a rule.
      expect(worst).toBeLessThan(2e-5 * scale);
    });
  });

  it('gives the embeddings, features and batch statistics of PyTorch while training', () => {
    const statistics = new Map<string, Float32Array>();
    const recordStatistics: ForwardContext['recordStatistics'] = (...both) => {
      for (const { buffer, value } of both) {
        expect(statistics.has(buffer), buffer).toBe(false);
        statistics.set(buffer, Float32Array.from(value.dataSync()));
      }
    };
    tf.tidy(() => {
      const result = network.forward(images(one), { ...context(network, one, { training: true }), recordStatistics });
      expectClose(result.embeddings_BD.dataSync(), one.embeddings.flat());
      expectClose(result.features_BD.dataSync(), one.features.flat());
    });
    expect([...statistics.keys()].sort()).toEqual(Object.keys(one.statistics).sort());
    Object.entries(one.statistics).forEach(([name, expected], index) => {
      const values = statistics.get(name) ?? new Float32Array();
      const weights = pattern(3000 + index, values.length);
      expectNear(dot(values, weights), expected, length(values), name);
    });
  });
});

it.each(titled(QUICK_GRADIENT_CASES))('%s has the gradients of PyTorch', (_, one) => expectGradientsOfPyTorch(one));
