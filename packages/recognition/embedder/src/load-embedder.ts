import { type Threshold, thresholdFromMetadata } from '@circlet/common/threshold';
import { numElements } from '@circlet/common/values';
import { type GraphModel, loadGraphModel } from '@tensorflow/tfjs-converter';
import { getBackend, type io, ready, type Tensor, tensor4d } from '@tensorflow/tfjs-core';
import { EmbedderDisposedError, EmbedderModelError, EmbedderOutputError } from './errors.ts';
import { type EmbedderImage, imagePixels } from './image-pixels.ts';
import { findModel, type FoundModel, type ModelSource } from './model-source.ts';
import {
  inputPixels,
  isDimension,
  networkInput,
  type NetworkInput,
  normalizeInto,
  shapeInSignature,
} from './network-input.ts';
import { type ShownPixels, shownPixels } from './shown-pixels.ts';

// Shapes: B = images of a batch, H = height, W = width, C = channels, D = dimension.

export interface EmbedderOptions {
  /** The number of images per forward pass. Default: 16. */
  readonly batchSize?: number;
}

/** An exported model that embeds images. */
export interface Embedder {
  /** Height, width and channels that images are resized to. */
  readonly inputShape: readonly [height: number, width: number, channels: number];
  /** Whether the model expects aligned faces. The embedder does not find or align them. */
  readonly expectsAlignedFaces: boolean;
  /** The number of dimensions of an embedding. */
  readonly dimension: number;
  /** The recipe that produced the model, as YAML. */
  readonly recipe: string;
  /**
   * The similarity from which two images count as the same, with its error rates. It is null if the model was exported without one.
   * @example
   * const embedder = await loadEmbedder('/models/faces/');
   * const [a, b] = await embedder.embed([...document.images]);
   * const isSame = embedder.threshold !== null && similarity(a, b) >= embedder.threshold.value;
   */
  readonly threshold: Threshold | null;
  /**
   * Returns an L2-normalized embedding for each image, in order.
   * @throws EmbedderImageError, EmbedderOutputError, EmbedderDisposedError; EmbedderModelError if the model cannot run
   */
  embed(images: readonly EmbedderImage[]): Promise<Float32Array[]>;
  /** Returns the resized input of the network as RGBA pixels, for display. @throws EmbedderImageError */
  seen(image: EmbedderImage): Promise<ShownPixels>;
  /** Frees the model's weights. */
  dispose(): void;
}

/**
 * Loads a model that `circlet export --format=tfjs` wrote, on the current TensorFlow.js backend. The embedder resizes and
 * normalizes images as in training.
 *
 * @param source - The URL of the model's folder, its files, or an IO handler.
 * @throws EmbedderModelError
 * @example
 * import '@tensorflow/tfjs-backend-cpu';
 * const embedder = await loadEmbedder('/models/products/', { batchSize: 8 });
 * const photo = await (await fetch('/photo.jpg')).blob();
 * const [embedding] = await embedder.embed([photo]);
 */
export async function loadEmbedder(source: ModelSource, { batchSize = 16 }: EmbedderOptions = {}): Promise<Embedder> {
  if (!Number.isInteger(batchSize) || batchSize < 1) {
    throw new RangeError(`batchSize: expected an integer of at least 1, got ${batchSize}`);
  }
  const found = await findModel(source);
  const { location, artifacts } = found;
  const input = inputOf(found);
  const dimension = dimensionOf(found);
  const threshold = thresholdOf(found);
  assertWeightsComplete(found);
  const model = await graphModel(found);
  const { height, width, channels } = input;
  let isDisposed = false;
  const assertNotDisposed = (): void => {
    if (isDisposed) throw new EmbedderDisposedError();
  };

  async function embedBatch(images: readonly EmbedderImage[], firstIndex: number): Promise<Float32Array[]> {
    const valuesPerImage = height * width * channels;
    const batch_BHWC = new Float32Array(images.length * valuesPerImage);
    for (const [index, image] of images.entries()) {
      normalizeInto(
        batch_BHWC,
        index * valuesPerImage,
        inputPixels(await imagePixels(image, firstIndex + index), input),
        input,
      );
    }
    assertNotDisposed();
    const rows_BD = await predict(model, batch_BHWC, [images.length, height, width, channels]).catch(
      (cause: unknown) => {
        throw new EmbedderModelError(location, (cause as Error).message, 'export it again', { cause });
      },
    );
    if (rows_BD.length !== images.length * dimension) {
      const problem = `${rows_BD.length} values for ${images.length} embeddings of ${dimension}`;
      throw new EmbedderModelError(location, problem, 'export it again');
    }
    return images.map((_, index) =>
      normalize(rows_BD.slice(index * dimension, (index + 1) * dimension), firstIndex + index),
    );
  }

  return {
    inputShape: [height, width, channels],
    expectsAlignedFaces: artifacts.userDefinedMetadata?.['circlet.faces'] !== undefined,
    dimension,
    recipe: recipeOf(artifacts),
    threshold,
    async embed(images) {
      assertNotDisposed();
      const rows: Float32Array[] = [];
      for (let firstIndex = 0; firstIndex < images.length; firstIndex += batchSize) {
        rows.push(...(await embedBatch(images.slice(firstIndex, firstIndex + batchSize), firstIndex)));
      }
      return rows;
    },
    async seen(image) {
      return shownPixels(inputPixels(await imagePixels(image, 0), input));
    },
    dispose() {
      if (!isDisposed) model.dispose();
      isDisposed = true;
    },
  };
}

function inputOf({ location, artifacts }: FoundModel): NetworkInput {
  try {
    return networkInput(artifacts.signature, artifacts.userDefinedMetadata);
  } catch (cause) {
    throw new EmbedderModelError(location, (cause as Error).message, 'export it again, with this version', { cause });
  }
}

function thresholdOf({ location, artifacts }: FoundModel): Threshold | null {
  try {
    return thresholdFromMetadata(artifacts.userDefinedMetadata ?? {});
  } catch (cause) {
    throw new EmbedderModelError(location, 'a damaged threshold', 'export it again', { cause });
  }
}

function assertWeightsComplete({ location, artifacts: { weightSpecs = [], weightData } }: FoundModel): void {
  if (!weightSpecs.every(isWeightSpec)) {
    throw new EmbedderModelError(location, 'weights without a name, a type and a shape', 'export it again');
  }
  const expected = weightSpecs.reduce((sum, { shape }) => sum + Float32Array.BYTES_PER_ELEMENT * numElements(shape), 0);
  const parts = weightData === undefined ? [] : Array.isArray(weightData) ? weightData : [weightData];
  const found = parts.reduce((sum, { byteLength }) => sum + byteLength, 0);
  if (found === expected) return;
  throw new EmbedderModelError(location, `${found} bytes of weights instead of ${expected}`, 'copy or export it again');
}

function recipeOf({ userDefinedMetadata }: io.ModelArtifacts): string {
  const recipe: unknown = userDefinedMetadata?.['circlet.recipe'];
  return typeof recipe === 'string' ? recipe : '';
}

/** Checks the shape of a weight's entry, which comes from untrusted JSON. */
function isWeightSpec(spec: Partial<io.WeightsManifestEntry> | null): boolean {
  const { name, dtype, shape } = spec ?? {};
  const isShape = Array.isArray(shape) && shape.every((side) => Number.isInteger(side) && side >= 0);
  return typeof name === 'string' && typeof dtype === 'string' && isShape;
}

function dimensionOf({ location, artifacts }: FoundModel): number {
  const dimension = shapeInSignature(artifacts.signature, 'outputs', 'embeddings').at(-1);
  if (isDimension(dimension)) return dimension;
  throw new EmbedderModelError(location, 'a signature without embeddings of [N, dimension]', 'export it again');
}

async function graphModel({ location, artifacts }: FoundModel): Promise<GraphModel> {
  try {
    await ready();
  } catch (cause) {
    const problem = `no backend of tfjs to compute it (${(cause as Error).message})`;
    const remedy = "import '@tensorflow/tfjs-backend-webgl', -wasm or -cpu first";
    throw new EmbedderModelError(location, problem, remedy, { cause });
  }
  try {
    return await loadGraphModel({ load: () => Promise.resolve(artifacts) });
  } catch (cause) {
    throw new EmbedderModelError(location, (cause as Error).message, 'export it again', { cause });
  }
}

async function predict(
  model: GraphModel,
  batch_BHWC: Float32Array,
  shape: [number, number, number, number],
): Promise<Float32Array> {
  const images = tensor4d(batch_BHWC, shape);
  let embeddings_BD: Tensor | null = null;
  try {
    embeddings_BD = model.predict(images) as Tensor;
    return await embeddings_BD.data<'float32'>();
  } finally {
    images.dispose();
    embeddings_BD?.dispose();
  }
}

/** L2-normalizes an embedding in place. `index` is its image's position, for the error message. */
function normalize(row: Float32Array, index: number): Float32Array {
  const length = Math.sqrt(row.reduce((sum, value) => sum + value * value, 0));
  if (!(length > 0 && length < Infinity)) {
    throw new EmbedderOutputError(index, length === 0 ? 'zeros' : 'NaN or ±Infinity', getBackend());
  }
  for (let d = 0; d < row.length; d++) row[d] = (row[d] as number) / length;
  return row;
}
