import type { FoldedSpec, ForwardContext } from '@circlet/backbone';
import { numElements } from '@circlet/common';
import type { Recipe } from '@circlet/recipe';
import type { DeviceTensor, Engine, Program, TensorSpec, Variable } from '@circlet/tensorflow';
import type * as tf from '@tensorflow/tfjs-core';
import { HEAD, type Model } from './plan/model.ts';
import { averageName, type TrainingVariables } from './state/variables.ts';
import { foldedContext, normalise } from './step/forward.ts';
import { disposeAll, readAndDispose } from './step/host-arrays.ts';
import type { FeatureExtractor } from './trainer.ts';

/** The default batch size. Each size has its own compiled graph, so the last batch is padded. */
const EMBED_BATCH = 32;

type Rows = Uint8Array | Float32Array;

export interface Embedder extends Disposable {
  /** Turns [count, H, W, C] pixels, or their `features`, into [count, D] embeddings that are not normalised. */
  run(input: Rows, count: number, batchSize?: number): Promise<Float32Array>;
  /** Turns pixels, or the frozen layers' output, into the backbone's embeddings, before any added linear layer. */
  features(images: Rows, count: number): Promise<Float32Array>;
  /** Turns pixels into the output of the model's frozen layers. */
  readonly stem: FeatureExtractor;
  /** Drops the cached evaluation weights; call it before weights change. `trainable` keeps a frozen backbone's. */
  invalidate(changed: 'trainable' | 'all'): void;
}

/**
 * Runs the model in evaluation mode, in separately compiled stages: the `backbone`, and then the `projection` (a linear
 * probe or whitening), if there is one. A partly frozen backbone can also run in two halves, so that the output of the
 * `lower`, frozen layers (the stem) can be cached and fed to the `upper` ones. Pixels are uint8, and features float32.
 */
export function embedder(
  engine: Engine,
  recipe: Recipe,
  model: Model,
  variables: TrainingVariables,
  precision: Recipe['precision'],
): Embedder {
  const { projection: linearLayer, embeddingDimension: dimension } = model.network;
  const network = linearLayer?.backbone ?? model.network;
  const shared = { sources: sourcesOf(variables), precision, dimension };
  const ofPixels = { ...shared, input: { shape: network.inputShape, dtype: 'uint8' }, folded: network.folded } as const;
  const backbone = stage(engine, {
    ...ofPixels,
    forward: (images, context) => network.forward(normalise(images, recipe.data.normalization), context).embeddings_BD,
  });
  const { stem } = model;
  // `finish` runs the upper layers. It is undefined if the whole backbone is frozen.
  const finish = stem?.finish;
  // The lower layers are part of the training step, so they run in its precision.
  const [lower, upper] =
    stem === null || finish === undefined
      ? []
      : [
          stage(engine, {
            ...ofPixels,
            precision: recipe.precision,
            dimension: stem.length,
            forward: (images, context) => stem.forward(normalise(images, recipe.data.normalization), context),
          }),
          stage(engine, {
            ...ofPixels,
            input: { shape: [stem.length], dtype: 'float32' },
            forward: (rows, context) => finish(rows as tf.Tensor2D, context),
          }),
        ];
  const projection =
    linearLayer &&
    stage(engine, {
      ...shared,
      input: { shape: [dimension], dtype: 'float32' },
      folded: linearLayer.folded,
      forward: (features, context) => linearLayer.project(features as tf.Tensor2D, context),
    });
  return {
    async run(input, count, batchSize) {
      const features = input instanceof Float32Array ? input : await backbone.run(input, count, batchSize);
      return (await projection?.run(features, count, batchSize)) ?? features;
    },
    async features(images, count) {
      const remainingLayers = images instanceof Float32Array ? upper : backbone;
      // If the stem is the whole backbone, its output already is the features.
      return (await remainingLayers?.run(images, count)) ?? (images as Float32Array);
    },
    stem: (images, count, batchSize) => (lower ?? backbone).run(images, count, batchSize),
    invalidate(changed) {
      projection?.invalidate();
      upper?.invalidate();
      if (changed === 'all') lower?.invalidate();
      const trainsBackbone = model.network.probe === undefined;
      if (trainsBackbone || changed === 'all') backbone.invalidate();
    },
    [Symbol.dispose]() {
      for (const part of [backbone, lower, upper, projection]) part?.[Symbol.dispose]();
    },
  };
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
 * Runs a stage with two graphs, which are compiled at their first use. `fold` computes the inference weights, with batch norms folded into
 * the convolutions. `embed` reuses those for every batch until the variables change.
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

/** Returns the weights and buffers to evaluate, without the classifier (`HEAD`). Each is its EMA if one is kept. */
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
