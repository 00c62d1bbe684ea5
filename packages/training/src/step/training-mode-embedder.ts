import type { Recipe } from '@circlet/recipe';
import type { Engine, Program } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { HEAD, type Model } from '../plan/model.ts';
import type { TrainingVariables } from '../state/variables.ts';
import { normalise } from './forward.ts';
import { readAndDispose } from './host-arrays.ts';

interface TrainingModeEmbedder extends Disposable {
  run(images: Uint8Array, count: number): Promise<Float32Array>;
}

/** Embeds as in `model.train()`, without updating running statistics. It compiles a graph for each batch size. */
export function trainingModeEmbedder(
  engine: Engine,
  recipe: Recipe,
  { network }: Model,
  variables: TrainingVariables,
): TrainingModeEmbedder {
  const programs = new Map<number, Program>();
  const compile = (count: number): Program =>
    engine.compile({
      name: 'embed-training-mode',
      precision: recipe.precision,
      ports: false,
      cancellable: false,
      inputs: { images: { shape: [count, ...network.inputShape], dtype: 'uint8' } },
      variables: Object.fromEntries(Object.entries(variables.parameters).filter(([name]) => name !== HEAD)),
      body: ({ inputs: { images }, variables: parameters }) => ({
        embeddings: network.forward(normalise(images as tf.Tensor, recipe.data.normalization), {
          parameters,
          buffers: parameters,
          training: true,
          batchNorm: 'per-shard',
          dropoutSeed: tf.tensor1d([recipe.seed, 0], 'int32'),
          recordStatistics: () => undefined,
        }).embeddings_BD,
      }),
    });
  return {
    async run(images, count) {
      const program = programs.get(count) ?? compile(count);
      programs.set(count, program);
      const { embeddings } = await program.run({ images });
      return await readAndDispose(embeddings);
    },
    [Symbol.dispose]: () => programs.forEach((program) => program[Symbol.dispose]()),
  };
}
