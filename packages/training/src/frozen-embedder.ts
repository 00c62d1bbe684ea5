// Runs stored weights without a trainer, whose optimizer and initial values would take most of the time of loading.
import { mustMatchTensors, type TensorMap } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import type { Recipe } from '@circlet/recipe';
import type { DeviceTensor, Engine, Program, TensorSpec } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { buildNetwork } from './plan/build-network.ts';
import { foldedContext, normalise } from './step/forward.ts';
import { disposeAll, readAndDispose } from './step/host-arrays.ts';
import type { Trainer } from './trainer.ts';

/**
 * A small network's weights become constants of its graph, so that TensorFlow folds its batch norms and reorders its
 * filters once. Each batch size has its own copy, so this limits their values in all.
 */
const MAX_CONSTANT_VALUES = 2 ** 22;
/** A larger matrix gains nothing as a constant. */
const MAX_CONSTANT_MATRIX_VALUES = 2 ** 16;

/** Its `embed` takes only pixels. Each batch size has its own graph, and by default all images are one batch. */
export type FrozenEmbedder = Disposable & Pick<Trainer, 'embed'>;

/** @param path - The file of the tensors, for errors. @throws CheckpointArchitectureError if they do not fit the recipe */
export async function frozenEmbedder(
  engine: Engine,
  recipe: Recipe,
  tensors: TensorMap,
  path: string,
): Promise<FrozenEmbedder> {
  const network = buildNetwork(recipe.model, recipe.seed);
  const specs = [...network.parameters, ...network.buffers];
  mustMatchTensors(
    path,
    specs,
    Array.from(tensors, ([name, { shape }]) => ({ name, shape })),
  );
  const valuesOf = (name: string): Float32Array => tensors.get(name)?.values as Float32Array;
  const common = { ports: false, cancellable: false, sequential: true, variables: {} };

  const isLargeMatrix = (shape: readonly number[]): boolean =>
    shape.length < 4 && numElements(shape) > MAX_CONSTANT_MATRIX_VALUES;
  const computed = network.folded.filter(({ name }) => !tensors.has(name));
  const unchanged = network.folded.filter(({ name }) => tensors.has(name));
  const small = unchanged.filter(({ shape }) => !isLargeMatrix(shape));
  const isSmall = small.reduce((sum, { shape }) => sum + numElements(shape), 0) <= MAX_CONSTANT_VALUES;
  const constants = new Set(isSmall && !engine.usesGpu && recipe.precision === 'fp32' ? small : []);

  const weights: Record<string, DeviceTensor> = {};
  if (computed.length > 0) {
    using fold = engine.compile({
      ...{ ...common, name: 'fold', precision: 'fp32', inputs: floatSpecs(specs) },
      body: ({ inputs }) =>
        Object.fromEntries(computed.map(({ name, value }) => [name, value((source) => inputs[source] as tf.Tensor)])),
    });
    Object.assign(weights, await fold.run(Object.fromEntries(specs.map(({ name }) => [name, valuesOf(name)]))));
  }
  const uploaded = unchanged.filter((spec) => !constants.has(spec));
  for (const { name, shape } of uploaded) weights[name] = engine.upload({ shape, dtype: 'float32' }, valuesOf(name));

  const programs = new Map<number, Program>();
  const compile = (count: number): Program =>
    engine.compile({
      ...{ ...common, name: `embed_${count}`, precision: recipe.precision },
      inputs: {
        images: { shape: [count, ...network.inputShape], dtype: 'uint8' },
        ...floatSpecs([...computed, ...uploaded]),
      },
      body({ inputs: { images, ...inputs } }) {
        const given: Record<string, tf.Tensor> = inputs;
        for (const { name, shape } of constants) given[name] = tf.tensor(valuesOf(name), [...shape]);
        const input_BHWC = normalise(images as tf.Tensor, recipe.data.normalization);
        return { embeddings: network.forward(input_BHWC, foldedContext(given)).embeddings_BD };
      },
    });
  return {
    async embed(images, count, batchSize = count) {
      const program = programs.get(batchSize) ?? compile(batchSize);
      programs.set(batchSize, program);
      const [length, dimension] = [numElements(network.inputShape), network.embeddingDimension];
      const rows_BD = new Float32Array(count * dimension);
      for (let begin = 0; begin < count; begin += batchSize) {
        const size = Math.min(batchSize, count - begin);
        const padded = new Uint8Array(batchSize * length);
        padded.set(images.subarray(begin * length, (begin + size) * length));
        const { embeddings } = await program.run({ ...weights, images: padded });
        rows_BD.set((await readAndDispose(embeddings)).subarray(0, size * dimension), begin * dimension);
      }
      return rows_BD;
    },
    [Symbol.dispose]() {
      disposeAll(weights);
      programs.forEach((program) => program[Symbol.dispose]());
    },
  };
}

function floatSpecs(
  tensors: readonly { readonly name: string; readonly shape: readonly number[] }[],
): Record<string, TensorSpec> {
  return Object.fromEntries(tensors.map(({ name, shape }) => [name, { shape, dtype: 'float32' }]));
}
