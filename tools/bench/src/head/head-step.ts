import type { Group } from '@circlet/collective';
import { parseRecipe, type Recipe } from '@circlet/recipe';
import type { Engine } from '@circlet/tensorflow';
import { type LossStep, lossStep } from './loss-step.ts';
import type { HeadConfiguration } from './configuration.ts';

/** This seed draws the initial class weights. */
export const SEED = 1;

/** The settings of a timed head, which all workers and peers/torch_head.py share. */
export interface HeadTask extends HeadConfiguration {
  readonly batch: number;
  readonly dimension: number;
  readonly sampleRate: number;
}

/** Builds a training step that consists of the head alone. */
export function headStep(engine: Engine, task: HeadTask, group: Group | null): LossStep {
  const { dimension, classes: numClasses } = task;
  const recipe = headRecipe(task);
  return lossStep(engine, { recipe, dimension, numClasses, labelOf: (sample) => labelOf(sample, task) }, group);
}

/**
 * Returns a sample's label, spread evenly over all classes and so over all workers. peers/torch_head.py does the same.
 */
export function labelOf(sample: number, { batch, classes }: Pick<HeadTask, 'batch' | 'classes'>): number {
  return Math.floor((sample * classes) / batch);
}

function headRecipe({ head, batch, sampleRate }: HeadTask): Recipe {
  return parseRecipe(`
name: head
seed: ${SEED}
model: { backbone: iresnet, inputShape: [112, 112, 1] }
losses: [{ kind: class-circle, gamma: 256, margin: 0.25 }]
head: { sharded: ${head !== 'dense'}, sampleRate: ${head === 'sampled' ? sampleRate : 1} }
batch: { global: ${batch} }
optimizer: { kind: sgd, learningRate: 0.01, momentum: 0.9, weightDecay: 5.0e-4, decayed: [weight, head], clipNorm: null }
schedule: { kind: constant }
precision: fp32
epochs: 1
`);
}
