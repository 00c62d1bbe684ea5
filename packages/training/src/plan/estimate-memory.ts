import { fp32 } from '@circlet/ops';
import { optimizerOf } from '@circlet/recipe/internal';
import type { Engine, TensorSpec } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import { batchObjective } from '../objective/batch-loss.ts';
import { memoryIn, memorySpecs } from '../objective/cross-batch-memory.ts';
import { cosineDistillation, TEACHER, teacherInput } from '../objective/distillation.ts';
import { withLossTensors } from '../objective/loss-state.ts';
import { classObjective } from '../objective/objective.ts';
import { forwardPasses, imagesSpec } from '../step/forward.ts';
import { usesXla } from './fusion.ts';
import { HEAD, numValues } from './model.ts';
import { planTraining, type TrainerOptions, type TrainingPlan } from './training-plan.ts';

// Shapes: B = global batch, C = classes, R = this rank's classes, D = embedding dimension, E = the teacher's.

/** The estimate is raised by this factor for cuDNN's workspaces and the allocator's fragmentation. */
const HEADROOM = 1.1;

type Tensors = Readonly<Record<string, tf.Tensor>>;

/**
 * Estimates the device memory in bytes that a trainer with these options needs. It traces a forward and backward pass
 * without allocating or running anything, so it holds for any backbone and loss.
 *
 * @throws TrainingPlanError as `createTrainer` does
 */
export function estimateMemory(options: Omit<TrainerOptions, 'group'>): number {
  const plan = planTraining(options, options.place ?? null);
  return memoryWith(plan, activationBytes(options.engine, plan));
}

/** Adds the weights, the optimizer state and the gradients to the peak bytes of a forward and backward pass. */
export function memoryWith(plan: TrainingPlan, passBytes: number): number {
  const { recipe, model } = plan;
  const numTrainable = numValues(model.parameters.filter(({ trainable }) => trainable));
  const copiesPerWeight = optimizerOf(recipe.optimizer).slots.length + (recipe.movingAverage === null ? 0 : 1);
  const numState = numValues(model.parameters) + copiesPerWeight * numTrainable;
  // Gradients are summed or packed into a second copy, and PowerSGD compression keeps two more.
  const gradientCopies = plan.compression === null ? 2 : 4;
  // A checkpoint holds a second copy of the state while training continues.
  const numFloats = 2 * numState + gradientCopies * numTrainable;
  return HEADROOM * (Float32Array.BYTES_PER_ELEMENT * numFloats + passBytes);
}

/** Returns the traced pass's peak bytes. `head` is the class weights, and `memory` the cross-batch memory (XBM). */
function activationBytes(engine: Engine, plan: TrainingPlan): number {
  const { recipe, model, head, memory, rank, passesInGraph } = plan;
  const dimension = model.network.embeddingDimension;
  const inputs: Record<string, TensorSpec> = {
    images: imagesSpec(plan),
    labels: { shape: [recipe.batch.global], dtype: 'int32' },
    dropoutSeeds: { shape: [passesInGraph, 2], dtype: 'int32' },
    // At most one of these adds an input: the one that names the plan's distillation loss.
    ...teacherInput(plan, 'cosine'),
    ...teacherInput(plan, 'similarity'),
  };
  // The weights are inputs here, because variables would be allocated.
  for (const { name, shape } of [...model.parameters, ...(memory === null ? [] : memorySpecs(memory, dimension))]) {
    inputs[name] = { shape, dtype: 'float32' };
  }
  // With Partial FC, a step uses only a sample of the class weights' rows.
  if (head?.sampled === true) inputs[HEAD] = { shape: [head.rowsInStep[rank] as number, dimension], dtype: 'float32' };
  const trainableNames = model.parameters.filter(({ trainable }) => trainable).map(({ name }) => name);
  using program = engine.compile({
    name: 'memory-estimate',
    precision: recipe.precision,
    ports: plan.hasCollectives,
    worldSize: plan.ranks.length,
    xla: usesXla(recipe, engine),
    inputs,
    variables: {},
    body({ inputs: tensors }) {
      const weights = trainableNames.map((name) => tensors[name] as tf.Tensor);
      const loss = (): tf.Scalar => withLossTensors(tensors, () => totalLoss(plan, tensors)).result;
      return { loss: weights.length === 0 ? loss() : tf.valueAndGrads(loss)(weights).value };
    },
  });
  return program.peakBytes ?? 0;
}

/** Builds the loss of one graph's `samplesInGraph` samples, at its real sizes. Zeros stand in for the rest of the batch. */
function totalLoss(plan: TrainingPlan, tensors: Tensors): tf.Scalar {
  const { recipe, losses, head, samplesInGraph, passesInGraph } = plan;
  const { global } = recipe.batch;
  // `tensors` holds both the weights and the images.
  const weightsByPass = Array<Tensors>(passesInGraph).fill(tensors);
  const { outputs, penalties } = forwardPasses(plan, weightsByPass, tensors);
  const labels_B = tensors['labels'] as tf.Tensor1D;
  const head_CD = tensors[HEAD] as tf.Tensor2D;
  const terms = [...penalties];
  // Pair losses and a sharded head need the global batch. An unsharded head, below, needs only this graph's samples.
  if (plan.gathering !== 'none') {
    const pad = (rows: tf.Tensor2D): tf.Tensor2D =>
      tf.concat([rows, tf.zeros([global - samplesInGraph, rows.shape[1]])]);
    const gathered = fp32(() => ({ embeddings: pad(outputs.embeddings), features: pad(outputs.features) }));
    const compared = {
      labels_B,
      head_RD: head?.sharded === true ? head_CD : null,
      memory: memoryIn(plan, tensors),
      teacher_BE: tensors[TEACHER],
    };
    terms.push(batchObjective(plan, gathered, compared, /* numRanks */ 1).value);
  }
  if (head?.sharded === false) {
    terms.push(
      classObjective(losses.classLevel, outputs, head_CD, tf.slice(labels_B, 0, samplesInGraph), global).value,
    );
  }
  if (plan.teacher?.loss === 'cosine') {
    terms.push(cosineDistillation(outputs.embeddings, tensors[TEACHER] as tf.Tensor2D, /* weight */ 1, global).value);
  }
  return fp32(() => tf.addN(terms));
}
