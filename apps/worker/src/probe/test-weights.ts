import type { Recipe } from '@circlet/recipe';
import { buildNetwork, type StateTensor, type Trainer } from '@circlet/training';
import { noiseAt } from './count-sketch.ts';

type Parameter = ReturnType<typeof buildNetwork>['parameters'][number];

/** Returns a parameter's new value from its old one, a random number in [−1, 1) and its index. */
type Change = (value: number, noise: number, at: number) => number;

/** By default, a running statistic keeps this much of its value in each step. */
export const STATISTICS_DECAY = 0.9;

const branchScale = (noise: number): number => 0.2 * (1 + 0.3 * noise);

/** Gives one of `doctor`'s own networks the kinds of values that a real network of its family has. */
export async function prepareTinyNetwork(trainer: Trainer, recipe: Recipe): Promise<void> {
  const { backbone, batchNorm } = recipe.model;
  await changeWeights(trainer, recipe, ({ name, role }) => {
    // With its initial weights, so narrow a ViT has uniform attention, and its GELU is nearly linear.
    if (backbone === 'vit') return role === 'weight' ? (value) => 8 * value : null;
    // Embeddings are normalized, so a smaller last layer has a larger gradient, which then shows in the norm.
    if (backbone === 'resnet18') return name.startsWith('fc.') ? (value) => value / 200 : null;
    // A scale of exactly 0 must get a gradient, or `zeroInitResidual` would switch blocks off for good.
    return name.endsWith('.downsample.1.weight') ? (_one, noise, at) => (at % 8 === 0 ? 0 : 1 + 0.3 * noise) : null;
  });
  // A kernel could ignore a mean of 0 or a variance of 1.
  if (batchNorm === 'frozen')
    await changeStatistics(trainer, recipe, (value, _initial, at) => value + (0.1 + 0.6 * value) * noiseAt(at));
}

/**
 * Gives varied values to the parameters that start as a constant, because constants hide faults. A scale of 0 switches its
 * block off, and a kernel could ignore a scale of 1 or an offset of 0.
 */
export function varyConstants(trainer: Trainer, recipe: Recipe): Promise<void> {
  return changeWeights(trainer, recipe, ({ role, trainable }, values) => {
    if (!trainable || values.some((value) => value !== values[0])) return null;
    if (values[0] !== 0) return (value, noise) => value * (1 + 0.3 * noise);
    if (role === 'norm-scale') return (_zero, noise) => branchScale(noise);
    return (_zero, noise) => (role === 'norm-offset' ? 0.1 : 0.02) * noise;
  });
}

/**
 * Puts each channel of the batch norms 1.5 standard deviations above or below 0, so that fewer activations lie near a ReLU's kink,
 * and weakens the residual branches. A deep network would otherwise amplify rounding errors until its
 * gradients in bf16 and fp32 are unrelated.
 */
export async function shiftBatchNorms(trainer: Trainer, recipe: Recipe): Promise<void> {
  // Frozen statistics would no longer fit their inputs.
  if (recipe.model.batchNorm === 'frozen' || buildNetwork(recipe.model, recipe.seed).buffers.length === 0) return;
  // A norm layer lists its scale before its offset.
  let scale_C: Float32Array = new Float32Array();
  await changeWeights(trainer, recipe, ({ name, role, trainable }, values) => {
    if (role === 'norm-scale') scale_C = values;
    // This is the last scale in a block of an IResNet or a ResNet50. `scale_C` sees the change, which is made in place.
    if (trainable && name.endsWith('.bn3.weight')) return (_scale, noise) => branchScale(noise);
    if (trainable && role === 'weight' && recipe.model.initialWeights !== null) return reviveFilters(values);
    if (role !== 'norm-offset' || !trainable) return null;
    // A pretrained offset is dropped, because it could cancel the shift.
    return (_offset, noise, channel) => 1.5 * Math.sign(noise) * (scale_C[channel] ?? 1);
  });
}

/** Adds noise to pretrained filters, some of which are nearly 0. Batch norm would amplify the rounding errors of their gradients. */
function reviveFilters(values: Float32Array): Change {
  const rms = Math.sqrt(values.reduce((sum, value) => sum + value ** 2, 0) / values.length);
  return (value, noise) => value + 0.5 * rms * noise;
}

/** Moves every weight about as far as a rounding to bf16 would. Rounding itself would not move weights that were stored in bf16. */
export function jitterWeights(trainer: Trainer, recipe: Recipe): Promise<void> {
  return changeWeights(trainer, recipe, () => (value, noise) => value * (1 + 2 ** -8 * noise));
}

/**
 * Removes what is left of the running statistics' initial values. After a few steps those still prevail, and the
 * embeddings would hardly depend on the image.
 */
export function debiasStatistics(trainer: Trainer, recipe: Recipe): Promise<void> {
  const left = STATISTICS_DECAY ** trainer.step;
  return changeStatistics(trainer, recipe, (value, initial) => (value - left * initial) / (1 - left));
}

async function changeStatistics(
  trainer: Trainer,
  recipe: Recipe,
  change: (value: number, initial: number, channel: number) => number,
): Promise<void> {
  const { tensors } = await trainer.snapshot();
  const changed = buildNetwork(recipe.model).buffers.map(({ name, initial }): [string, StateTensor] => {
    const { shape, values } = tensors.get(name) as StateTensor;
    return [name, { shape, values: values.map((value, channel) => change(value, initial as number, channel)) }];
  });
  trainer.loadWeights(new Map(changed));
}

/** Changes the network's parameters for which `changeOf` returns a function, in the same way on all ranks. */
async function changeWeights(
  trainer: Trainer,
  recipe: Recipe,
  changeOf: (parameter: Parameter, values: Float32Array) => Change | null,
): Promise<void> {
  const changed = new Map<string, StateTensor>();
  {
    using held = trainer.hold();
    let index = recipe.seed;
    for (const parameter of buildNetwork(recipe.model, recipe.seed).parameters) {
      const values = (await held.tensors.get(parameter.name)?.read()) as Float32Array;
      const change = changeOf(parameter, values);
      if (change === null) continue;
      for (let at = 0; at < values.length; at++) values[at] = change(values[at] as number, noiseAt(index++), at);
      changed.set(parameter.name, { shape: parameter.shape, values });
    }
  }
  trainer.loadWeights(changed);
}
