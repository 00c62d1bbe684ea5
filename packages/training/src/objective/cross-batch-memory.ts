import { type EmbeddingMemory, remember } from '@circlet/loss';
import type { MemoryRecipe } from '@circlet/recipe';
import type { DeviceTensor, Engine, HostArray, ProgramScope, Variable } from '@circlet/tensorflow';
import * as tf from '@tensorflow/tfjs-core';
import type { TrainingPlan } from '../plan/training-plan.ts';

// A cross-batch memory (Wang et al., 2020) is a queue of past embeddings, which gives pair-level losses more partners.
// Shapes: M = slots of the memory, B = samples of the global batch, D = embedding dimension.

/** This variable has shape [M, D] and holds the newest embeddings first. Unused slots are zero. */
const EMBEDDINGS = 'memory/embeddings';
/** This variable has shape [M], and is float32 like all variables. */
const LABELS = 'memory/labels';

/** Returns the names and shapes of the queue's tensors, which are saved and synchronized like the model's variables. */
export function memorySpecs(
  { size }: MemoryRecipe,
  dimension: number,
): readonly { readonly name: string; readonly shape: readonly number[] }[] {
  return [
    { name: EMBEDDINGS, shape: [size, dimension] },
    { name: LABELS, shape: [size] },
  ];
}

/** Returns the memory in the form that losses take, or undefined if the recipe has none. */
export function memoryIn({ memory }: TrainingPlan, variables: ProgramScope['variables']): EmbeddingMemory | undefined {
  if (memory === null) return undefined;
  return {
    embeddings_MD: variables[EMBEDDINGS] as tf.Tensor2D,
    labels_M: tf.cast(variables[LABELS] as tf.Tensor1D, 'int32'),
  };
}

/** These graph inputs and outputs hold the step's global batch in micro-batch order, so they are equal on all ranks. */
export const BATCH_EMBEDDINGS = 'batchEmbeddings';
export const BATCH_LABELS = 'batchLabels';

type Values = Readonly<Record<string, DeviceTensor | HostArray>>;

/** Pushes a step's global batch into the queue. The first `warmupSteps` steps push nothing. */
export interface MemoryStep extends Disposable {
  run(values: Values, step: number): Promise<void>;
}

/**
 * Compiles the graph that updates the memory, or returns null if the recipe has none.
 * @param variables - The memory's variables, by name.
 */
export function memoryStep(
  engine: Engine,
  plan: TrainingPlan,
  variables: Readonly<Record<string, Variable>>,
): MemoryStep | null {
  const { memory } = plan;
  if (memory === null) return null;
  const { global } = plan.recipe.batch;
  const program = engine.compile({
    name: 'remember',
    precision: 'fp32',
    ports: false,
    inputs: {
      [BATCH_EMBEDDINGS]: { shape: [global, plan.model.network.embeddingDimension], dtype: 'float32' },
      [BATCH_LABELS]: { shape: [global], dtype: 'int32' },
    },
    variables,
    body(scope) {
      const embeddings_BD = scope.inputs[BATCH_EMBEDDINGS] as tf.Tensor2D;
      const labels_B = scope.inputs[BATCH_LABELS] as tf.Tensor1D;
      const updated = remember(memoryIn(plan, scope.variables) as EmbeddingMemory, embeddings_BD, labels_B);
      scope.assign(EMBEDDINGS, updated.embeddings_MD);
      scope.assign(LABELS, tf.cast(updated.labels_M, 'float32'));
      return {};
    },
  });
  return {
    async run({ [BATCH_EMBEDDINGS]: embeddings, [BATCH_LABELS]: labels }, step) {
      if (step < memory.warmupSteps) return;
      await program.run({
        [BATCH_EMBEDDINGS]: embeddings as DeviceTensor | HostArray,
        [BATCH_LABELS]: labels as HostArray,
      });
    },
    [Symbol.dispose]: () => program[Symbol.dispose](),
  };
}
