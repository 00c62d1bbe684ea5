// Runs stored weights without a trainer, whose optimizer and initial values would take most of the time of loading.
import { mustMatchTensors, type TensorMap } from '@circlet/checkpoint';
import { numElements } from '@circlet/common';
import { forEachIndex } from '@circlet/common/internal/waiting';
import type { Recipe } from '@circlet/recipe';
import type { DeviceTensor, Engine, Program, TensorSpec } from '@circlet/tensorflow';
import type * as tf from '@tensorflow/tfjs-core';
import { buildNetwork } from './plan/build-network.ts';
import { foldedContext, normalise } from './step/forward.ts';
import { disposeAll, readAndDispose } from './step/host-arrays.ts';
import type { Trainer } from './trainer.ts';

/** Its `embed` takes only pixels. Each batch size has its own graph, and by default all images are one batch. */
export type FrozenEmbedder = Disposable & Pick<Trainer, 'embed'>;

/**
 * @param path - The file of the tensors, for errors.
 * @param concurrency - Runs this many single images at the same time, in place of batches. It needs a CPU and fp32.
 * @throws CheckpointArchitectureError if the tensors do not fit the recipe
 */
export async function frozenEmbedder(
  engine: Engine,
  recipe: Recipe,
  tensors: TensorMap,
  path: string,
  concurrency?: number,
): Promise<FrozenEmbedder> {
  const network = buildNetwork(recipe.model, recipe.seed);
  const specs = [...network.parameters, ...network.buffers];
  mustMatchTensors(
    path,
    specs,
    Array.from(tensors, ([name, { shape }]) => ({ name, shape })),
  );
  const valuesOf = (name: string): Float32Array => tensors.get(name)?.values as Float32Array;
  // These graphs have no collective ops, and a CPU runs their ops one after the other.
  const common = { ports: false, cancellable: false, sequential: true, variables: {} };

  // `folded` lists the inference weights. Some are computed once, as by folding a batch norm into its convolution.
  const computed = network.folded.filter(({ name }) => !tensors.has(name));
  const unchanged = network.folded.filter(({ name }) => tensors.has(name));

  const weights: Record<string, DeviceTensor> = {};
  if (computed.length > 0) {
    using fold = engine.compile({
      ...common,
      name: 'fold',
      precision: 'fp32',
      inputs: floatSpecs(specs),
      body: ({ inputs }) =>
        Object.fromEntries(
          computed.map(({ name, value: computeFrom }) => [
            name,
            computeFrom((storedName) => inputs[storedName] as tf.Tensor),
          ]),
        ),
    });
    Object.assign(weights, await fold.run(Object.fromEntries(specs.map(({ name }) => [name, valuesOf(name)]))));
  }
  for (const { name, shape } of unchanged) weights[name] = engine.upload({ shape, dtype: 'float32' }, valuesOf(name));

  const programs = new Map<number, Program>();
  const compile = (count: number): Program =>
    engine.compile({
      ...common,
      name: `embed_${count}`,
      precision: recipe.precision,
      inputs: {
        images: { shape: [count, ...network.inputShape], dtype: 'uint8' },
        ...floatSpecs(network.folded),
      },
      // Frozen inputs become constants, which cost each graph a copy of the weights. That pays most for single images.
      frozenInputs: count === 1 ? weights : undefined,
      body({ inputs: { images, ...foldedWeights } }) {
        const input_BHWC = normalise(images as tf.Tensor, recipe.data.normalization);
        return { embeddings: network.forward(input_BHWC, foldedContext(foldedWeights)).embeddings_BD };
      },
    });
  return {
    async embed(images, count, wantedSize = count) {
      const batchSize = concurrency === undefined ? wantedSize : 1;
      const program = programs.get(batchSize) ?? compile(batchSize);
      programs.set(batchSize, program);
      const [imageBytes, dimension] = [numElements(network.inputShape), network.embeddingDimension];
      const embeddings_BD = new Float32Array(count * dimension);
      await forEachIndex(Math.ceil(count / batchSize), concurrency ?? 1, async (index) => {
        const begin = index * batchSize;
        const size = Math.min(batchSize, count - begin);
        const padded = new Uint8Array(batchSize * imageBytes);
        padded.set(images.subarray(begin * imageBytes, (begin + size) * imageBytes));
        const { embeddings } = await program.run({ ...weights, images: padded });
        embeddings_BD.set((await readAndDispose(embeddings)).subarray(0, size * dimension), begin * dimension);
      });
      return embeddings_BD;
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
