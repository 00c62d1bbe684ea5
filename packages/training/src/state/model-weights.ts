import { PROBE_PREFIX } from '@circlet/backbone';
import { HEAD } from '../plan/model.ts';
import type { StateTensor, Trainer, TrainerState } from '../trainer.ts';
import { modelTensors } from './trainer-state.ts';
import { averageName } from './variables.ts';

/** Named tensors, as `Trainer.loadWeights` takes them. */
export type Weights = TrainerState['tensors'];

/**
 * Copies the weights with which the trainer embeds to the host: those of its backbone, or those of the linear layer
 * after it. They are the EMA if the recipe keeps one.
 */
export async function readWeightsOf(trainer: Trainer, part: 'backbone' | 'projection'): Promise<Weights> {
  using held = trainer.hold();
  const weights = new Map<string, StateTensor>();
  for (const [name, tensor] of modelTensors(held)) {
    const partOfTensor = name.startsWith(PROBE_PREFIX) ? 'projection' : 'backbone';
    if (name === HEAD || partOfTensor !== part) continue;
    weights.set(name, { shape: tensor.shape, values: await (held.tensors.get(averageName(name)) ?? tensor).read() });
  }
  return weights;
}

/** Returns the weights with which the linear layer after the backbone computes x · matrix + bias. */
export function projectionWeights(matrix_DD: Float32Array, bias_D: Float32Array): Weights {
  const { length: dimension } = bias_D;
  // The layer adds its input to the product, so 1 is subtracted on the diagonal.
  const values = matrix_DD.map((value, at) => (at % (dimension + 1) === 0 ? value - 1 : value));
  return new Map([
    [`${PROBE_PREFIX}weight`, { shape: [dimension, dimension], values }],
    [`${PROBE_PREFIX}bias`, { shape: [dimension], values: bias_D }],
  ]);
}
