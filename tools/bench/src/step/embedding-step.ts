import type { Engine } from '@circlet/tensorflow';
import { createTrainer, type TensorMap } from '@circlet/training';
import type { StepConfiguration } from './configuration.ts';
import { noise, stepRecipe } from './training-step.ts';

/** Inference on one batch, ready to be timed. */
export interface EmbeddingStep extends AsyncDisposable {
  /**
   * Uploads a batch, runs the forward pass and downloads the embeddings, as validation does.
   * @returns The sum of the embeddings' absolute values, as `loss`.
   * @throws Error if an embedding differs from the first run's.
   */
  run(): Promise<{ readonly loss: number; readonly gradientNorm: null }>;
}

/**
 * Builds the trainer's own inference step, from uint8 images to float32 embeddings. PyTorch's images are float32
 * already.
 */
export async function embeddingStep(engine: Engine, configuration: StepConfiguration): Promise<EmbeddingStep> {
  const recipe = stepRecipe(configuration);
  const options = { engine, group: null, recipe, numClasses: 16, numMicroBatches: 1, totalSteps: 1, stepsPerEpoch: 1 };
  const trainer = createTrainer({ ...options, embedPrecision: recipe.precision });
  const { step, tensors } = await trainer.snapshot();
  await trainer.restore({ step, tensors: withUnitGain(tensors) });
  const { batch } = configuration;
  const images = noise(batch * recipe.model.inputShape.reduce((product, size) => product * size, 1), 0);
  let first: Float32Array | undefined;
  return {
    async run() {
      const embeddings = await trainer.embed(images, batch);
      first ??= embeddings;
      if (embeddings.some((value, index) => value !== first?.[index])) {
        throw new Error('the same images have other embeddings than before: the figures would mean nothing');
      }
      return { loss: embeddings.reduce((sum, value) => sum + Math.abs(value), 0), gradientNorm: null };
    },
    [Symbol.asyncDispose]: () => trainer[Symbol.asyncDispose](),
  };
}

/**
 * Rescales the filters so that each convolution preserves the scale of its input. An untrained network's running
 * statistics normalize nothing, so a hundred layers with the usual initialization would overflow.
 */
export function withUnitGain(tensors: TensorMap): TensorMap {
  const scaled = [...tensors].map(([name, tensor]) => {
    const { shape, values } = tensor;
    if (shape.length !== 4) return [name, tensor] as const;
    const power = values.reduce((sum, value) => sum + value * value, 0) / (shape[3] as number);
    const factor = power === 0 ? 1 : 1 / Math.sqrt(power);
    return [name, { ...tensor, values: values.map((value) => factor * value) }] as const;
  });
  return new Map(scaled);
}
