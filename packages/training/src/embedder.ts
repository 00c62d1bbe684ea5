import type { FoldedSpec, ForwardContext } from '@circlet/backbone';
import { numElements } from '@circlet/common';
import { isInstance } from '@circlet/common/internal/realms';
import type { Recipe } from '@circlet/recipe';
import type { DeviceTensor, Engine, Program, TensorSpec, Variable } from '@circlet/tensorflow';
import type * as tf from '@tensorflow/tfjs-core';
import { HEAD, type Model } from './plan/model.ts';
import { averageName, type TrainingVariables } from './state/variables.ts';
import { foldedContext, normalise } from './step/forward.ts';
import { disposeAll, readAndDispose } from './step/host-arrays.ts';
import type { FeatureExtractor } from './trainer.ts';

// The model is evaluated in separately compiled stages, so that callers can cache the values between them:
//
//   pixels ── backbone ──────────────────────────▶ features ── projection ──▶ embeddings
//   pixels ── stem ──▶ stem output ── afterStem ──▶ features
//
// The stem is the backbone's frozen lower layers. Only a partly frozen backbone has the second path. The projection is
// an optional linear layer: a linear probe or whitening. Pixels are uint8, and all other values are float32.

/** The default batch size. Each size has its own compiled graph, so the last batch is padded. */
const EMBED_BATCH = 32;

type Rows = Uint8Array | Float32Array;

export interface Embedder extends Disposable {
  /** Turns [count, H, W, C] pixels, or their `features`, into [count, D] embeddings that are not normalised. */
  run(input: Rows, count: number, batchSize?: number): Promise<Float32Array>;
  /** Turns pixels, or the stem's output, into features. */
  features(input: Rows, count: number): Promise<Float32Array>;
  /** Turns pixels into the stem's output. */
  readonly stem: FeatureExtractor;
  /** Drops the cached evaluation weights; call it before weights change. `trainable` keeps a frozen backbone's. */
  invalidate(changed: 'trainable' | 'all'): void;
}

/** Runs the model in evaluation mode. */
export function embedder(
  engine: Engine,
  recipe: Recipe,
  model: Model,
  variables: TrainingVariables,
  precision: Recipe['precision'],
): Embedder {
  const { backbone, stem, afterStem, projection } = createStages(engine, recipe, model, variables, precision);
  return {
    async run(input, count, batchSize) {
      const features = isInstance(input, Float32Array) ? input : await backbone.run(input, count, batchSize);
      return (await projection?.run(features, count, batchSize)) ?? features;
    },
    async features(input, count) {
      const remainingLayers = isInstance(input, Float32Array) ? afterStem : backbone;
      // If the stem is the whole backbone, its output already is the features.
      return (await remainingLayers?.run(input, count)) ?? (input as Float32Array);
    },
    stem: (images, count, batchSize) => (stem ?? backbone).run(images, count, batchSize),
    invalidate(changed) {
      projection?.invalidate();
      afterStem?.invalidate();
      if (changed === 'all') stem?.invalidate();
      const trainsBackbone = model.network.probe === undefined;
      if (trainsBackbone || changed === 'all') backbone.invalidate();
    },
    [Symbol.dispose]() {
      for (const part of [backbone, stem, afterStem, projection]) part?.[Symbol.dispose]();
    },
  };
}

function createStages(
  engine: Engine,
  recipe: Recipe,
  model: Model,
  variables: TrainingVariables,
  precision: Recipe['precision'],
): { backbone: Stage; projection: Stage | undefined; stem?: Stage; afterStem?: Stage } {
  const { projection: linearLayer, embeddingDimension: dimension } = model.network;
  const backboneNetwork = linearLayer?.backbone ?? model.network;
  const defaults = { sources: sourcesOf(variables), folded: backboneNetwork.folded, precision, dimension };
  const pixels: TensorSpec = { shape: backboneNetwork.inputShape, dtype: 'uint8' };
  const normalised = (images: tf.Tensor): tf.Tensor4D => normalise(images, recipe.data.normalization);
  const backbone = stage(engine, {
    ...defaults,
    input: pixels,
    forward: (images, context) => backboneNetwork.forward(normalised(images), context).embeddings_BD,
  });
  const projection =
    linearLayer &&
    stage(engine, {
      ...defaults,
      input: { shape: [dimension], dtype: 'float32' },
      folded: linearLayer.folded,
      forward: (features, context) => linearLayer.project(features as tf.Tensor2D, context),
    });

  const frozenLayers = model.stem;
  const runTrainedLayers = frozenLayers?.finish;
  if (frozenLayers === null || runTrainedLayers === undefined) return { backbone, projection };
  const stem = stage(engine, {
    ...defaults,
    input: pixels,
    precision: recipe.precision, // The stem is part of the training step, so it runs in that precision.
    dimension: frozenLayers.length,
    forward: (images, context) => frozenLayers.forward(normalised(images), context),
  });
  const afterStem = stage(engine, {
    ...defaults,
    input: { shape: [frozenLayers.length], dtype: 'float32' },
    forward: (stemOutput, context) => runTrainedLayers(stemOutput as tf.Tensor2D, context),
  });
  return { backbone, projection, stem, afterStem };
}

interface StageSpec {
  /** The shape and type of one row. */
  readonly input: TensorSpec;
  readonly dimension: number;
  readonly precision: Recipe['precision'];
  /** The model's variables, from which the inference weights (`folded`, as batch norms are folded in) are computed. */
  readonly sources: Record<string, Variable>;
  readonly folded: readonly FoldedSpec[];
  forward(input: tf.Tensor, context: ForwardContext): tf.Tensor2D;
}

interface Stage extends Disposable {
  run(rows: Rows, count: number, batchSize?: number): Promise<Float32Array>;
  invalidate(): void;
}

/**
 * Runs a stage with two graphs, which are compiled at their first use. `fold` computes the inference weights, with
 * batch norms folded into the convolutions. `embed` reuses those for every batch until the variables change.
 */
function stage(engine: Engine, spec: StageSpec): Stage {
  let fold: Program | undefined;
  const embedBySize = new Map<number, Program>();
  let folded: Record<string, DeviceTensor> | undefined;
  const { dimension, input } = spec;
  const rowLength = numElements(input.shape);
  /** The weights that `run` is using. If they are invalidated meanwhile, `run` disposes of them when it ends. */
  let inUse: Record<string, DeviceTensor> | undefined;
  const invalidate = (): void => {
    if (folded !== inUse) disposeAll(folded ?? {});
    folded = undefined;
  };
  return {
    async run(rows, count, batchSize = EMBED_BATCH) {
      fold ??= compileFolding(engine, spec);
      const embed = embedBySize.get(batchSize) ?? compileEmbedding(engine, spec, batchSize);
      embedBySize.set(batchSize, embed);
      folded ??= await fold.run({});
      inUse = folded;
      const result = new Float32Array(count * dimension);
      try {
        for (let begin = 0; begin < count; begin += batchSize) {
          const size = Math.min(batchSize, count - begin);
          const padded = new (input.dtype === 'uint8' ? Uint8Array : Float32Array)(batchSize * rowLength);
          padded.set(rows.subarray(begin * rowLength, (begin + size) * rowLength));
          const { embeddings } = await embed.run({ ...inUse, images: padded });
          result.set((await readAndDispose(embeddings)).subarray(0, size * dimension), begin * dimension);
        }
      } finally {
        if (folded !== inUse) disposeAll(inUse);
        inUse = undefined;
      }
      return result;
    },
    invalidate,
    [Symbol.dispose]() {
      invalidate();
      fold?.[Symbol.dispose]();
      embedBySize.forEach((embed) => embed[Symbol.dispose]());
    },
  };
}

/** Returns the weights and buffers to evaluate, without the classifier. Each is its EMA if one is kept. */
function sourcesOf({ parameters, buffers, averages }: TrainingVariables): Record<string, Variable> {
  const live = Object.entries({ ...parameters, ...buffers }).filter(([name]) => name !== HEAD);
  return Object.fromEntries(live.map(([name, variable]) => [name, averages[averageName(name)] ?? variable]));
}

function compileFolding(engine: Engine, { sources, folded }: StageSpec): Program {
  return engine.compile({
    name: 'fold',
    precision: 'fp32',
    ports: false,
    inputs: {},
    variables: sources,
    body: ({ variables: values }) =>
      Object.fromEntries(folded.map(({ name, value }) => [name, value((source) => values[source] as tf.Tensor)])),
  });
}

function compileEmbedding(engine: Engine, spec: StageSpec, batchSize: number): Program {
  const folded = spec.folded.map(({ name, shape }): [string, TensorSpec] => [name, { shape, dtype: 'float32' }]);
  return engine.compile({
    name: 'embed',
    precision: spec.precision,
    ports: false,
    cancellable: false,
    inputs: { images: { ...spec.input, shape: [batchSize, ...spec.input.shape] }, ...Object.fromEntries(folded) },
    variables: {},
    body: ({ inputs: { images, ...tensors } }) => ({
      embeddings: spec.forward(images as tf.Tensor, foldedContext(tensors)),
    }),
  });
}
