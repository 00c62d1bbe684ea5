import { numElements } from '@circlet/common';
import type { StepPart, StepSketch, TensorSketch } from '@circlet/protocol/internal';
import type { Recipe } from '@circlet/recipe';
import {
  buildNetwork,
  HEAD,
  type HeldTensor,
  type PendingStep,
  type Trainer,
  type TrainingBatch,
} from '@circlet/training';
import { type PendingGradients, readGradients, usesXla } from '@circlet/training/internal';
import { countSketch } from './count-sketch.ts';
import { jitterWeights, shiftBatchNorms, STATISTICS_DECAY, varyConstants } from './test-weights.ts';

type Layout = Pick<HeldTensor, 'shape' | 'part'>;

const SECOND_MOMENTS = 'optimizer/second/';

/** The two methods replace those of the trainer in the steps that `circlet doctor` compares. */
export interface StepSketcher {
  readonly gradients: Trainer['gradients'];
  /** Applies the step, and returns sketches of its gradients and of all that it has changed. */
  apply(pending: PendingStep): Promise<StepSketch>;
}

/**
 * Sketches a trainer's steps. The first one changes the weights and the optimizer's state into ones that show faults well,
 * so the trainer's model is of no further use.
 *
 * @param measuresSensitivity - Whether the first step is computed twice, to see how much the network amplifies rounding errors.
 */
export function stepSketcher(trainer: Trainer, recipe: Recipe, measuresSensitivity: boolean): StepSketcher {
  const layouts = layoutsOf(trainer);
  let beforeJitter: TensorSketch[] | null = null;
  let sensitivity = 0;
  let microBatchSizes: number[] = [];

  const sketchGradients = async (pending: PendingStep): Promise<TensorSketch[]> => {
    const sketches: TensorSketch[] = [];
    for await (const [name, values] of readGradients(pending))
      sketches.push(await sketchTensor('gradients', name, values, layouts.get(name)));
    return sketches;
  };
  const prepare = async (batches: readonly TrainingBatch[], signal?: AbortSignal): Promise<void> => {
    await varyConstants(trainer, recipe);
    await shiftBatchNorms(trainer, recipe);
    if (measuresSensitivity) {
      const pending = await trainer.gradients(batches, signal);
      beforeJitter = await sketchGradients(pending);
      trainer.discard(pending);
    }
    await jitterWeights(trainer, recipe);
  };
  let prepared: Promise<void> | undefined;

  return {
    async gradients(batches, signal, ...others) {
      microBatchSizes = batches.map(({ labels }) => labels.length);
      await (prepared ??= prepare(batches, signal));
      return await trainer.gradients(batches, signal, ...others);
    },
    async apply(pending) {
      const gradients = await sketchGradients(pending);
      if (trainer.step === 0) {
        if (beforeJitter !== null) sensitivity = relativeDistance(beforeJitter, gradients);
        fillSecondMoments(trainer, recipe, layouts, pending.gradientNorm);
      }
      const norms = [
        await sketchTensor('gradient norm', 'the whole model', Float32Array.of(pending.gradientNorm)),
        await sketchTensor(
          'gradient norm',
          'the backbone',
          Float32Array.of((pending as PendingGradients).backboneNorm),
        ),
      ];
      const before = await sketchState(trainer, recipe);
      // The first update of a warm-up may be too small for float32 weights to show.
      const learningRate = Math.max(pending.learningRate, 0.1 * recipe.optimizer.learningRate);
      await trainer.apply({ ...pending, learningRate });
      const changes = (await sketchState(trainer, recipe)).map((after, at) =>
        changeOf(before[at] as TensorSketch, after),
      );
      const uses = {
        xla: usesXla(recipe, { usesGpu: true }),
        bf16Buckets: recipe.collective.bf16Buckets != null,
        mixedPrecision: recipe.precision !== 'fp32',
      };
      const roundsProducts = uses.mixedPrecision || recipe.tf32 === true;
      return { tensors: [...gradients, ...norms, ...changes], sensitivity, roundsProducts, uses, microBatchSizes };
    },
  };
}

export async function sketchTensor(
  part: StepPart,
  name: string,
  values: Float32Array,
  { shape, part: rows }: Layout = { shape: [] },
): Promise<TensorSketch> {
  const sums = await countSketch(values, (rows?.firstRow ?? 0) * numElements(shape.slice(1)));
  return { part, name, size: values.length, sums, resolution: 0, isShard: rows !== undefined };
}

function layoutsOf(trainer: Trainer): Map<string, Layout> {
  using held = trainer.hold();
  return new Map([...held.tensors].map(([name, { shape, part }]) => [name, { shape, ...(part && { part }) }]));
}

/**
 * Starts Adam as if it had seen larger gradients. Its first update would otherwise be the sign of each gradient, which
 * rounding decides wherever a gradient is near 0.
 */
function fillSecondMoments(
  trainer: Trainer,
  { optimizer }: Recipe,
  layouts: Map<string, Layout>,
  gradientNorm: number,
): void {
  if (!('beta2' in optimizer)) return;
  const moments = [...layouts].filter(([name]) => name.startsWith(SECOND_MOMENTS));
  const meanSquare = Math.min(gradientNorm, optimizer.clipNorm ?? Infinity) ** 2 / trainer.numParameters;
  const largest = Math.max(...moments.map(([, { shape }]) => numElements(shape)));
  const filled = new Float32Array(largest).fill(10 * (1 - optimizer.beta2) * meanSquare);
  trainer.loadWeights(
    new Map(moments.map(([name, { shape }]) => [name, { shape, values: filled.subarray(0, numElements(shape)) }])),
  );
}

/** Sketches the trainer's state. It copies one variable at a time to the host. */
async function sketchState(trainer: Trainer, recipe: Recipe): Promise<TensorSketch[]> {
  const statistics = new Set(buildNetwork(recipe.model, recipe.seed).buffers.map(({ name }) => name));
  const partOf = (name: string): StepPart | null => {
    // Only fp16 has a loss scale, and Adam's second moments show in its update.
    if (name === 'optimizer/loss-scaling' || name.startsWith(SECOND_MOMENTS)) return null;
    if (name.startsWith('optimizer/')) return 'optimizer state';
    if (name.startsWith('average/')) return 'moving average';
    if (name.startsWith('memory/')) return null;
    return statistics.has(name) ? 'running statistics' : 'update';
  };
  using held = trainer.hold();
  const sketches: TensorSketch[] = [];
  for (const [name, tensor] of held.tensors) {
    const part = partOf(name);
    if (part !== null) sketches.push(await sketchTensor(part, name, await tensor.read(), tensor));
  }
  return sketches;
}

function changeOf(before: TensorSketch, after: TensorSketch): TensorSketch {
  const old = before.sums as number[];
  // A running statistic's own decay is left out, so that its error is relative to the batch's statistic.
  const kept = after.part === 'running statistics' ? STATISTICS_DECAY : 1;
  const sums = (after.sums as number[]).map((sum, at) => sum - kept * (old[at] as number));
  return { ...after, sums, resolution: 2 ** -23 * Math.hypot(...old) };
}

/** The class weights are left out, because their gradient is often so large that it would hide the backbone's. */
function relativeDistance(sketches: readonly TensorSketch[], others: readonly TensorSketch[]): number {
  const norm = (all: readonly TensorSketch[]): number =>
    Math.hypot(...all.map(({ name, sums }) => (name === HEAD ? 0 : Math.hypot(...(sums as number[])))));
  return norm(sketches.map((sketch, at) => changeOf(sketch, others[at] as TensorSketch))) / norm(others) || 0;
}
