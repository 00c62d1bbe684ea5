import { fileURLToPath } from 'node:url';
import { isInstance } from '@circlet/common/internal/realms';
import type { Threshold } from '@circlet/common/threshold';
import type { EmbeddedFace, FaceSearch, ImageSource } from '@circlet/index';
import { type CallOptions, loadCore } from './call.ts';
import type { CompareOptions, CompareResult } from './compare.ts';
import type { PrecisionOption } from './model-options.ts';

/** The contents of an image file, its path or `file:` URL, or raw pixels. A call copies bytes and pixels before it returns. */
export type ImageInput = ImageSource;

/** The options of {@link loadModel}. Its `signal` stops only the loading. */
export interface LoadModelOptions extends Omit<CallOptions, 'flags'>, PrecisionOption {
  /** The most images in one forward pass. The default is 16. */
  readonly maxBatch?: number;
  /** A face model ignores the faces that are smaller than this many pixels, which makes large photos much faster. */
  readonly minFaceSize?: number;
}

/** A model that stays loaded. Concurrent calls share batches, and a bad image fails only its own call. */
export interface Model extends AsyncDisposable {
  /** The name of the model's recipe. */
  readonly name: string;
  /** The absolute path or the URL from which the model can be loaded again. */
  readonly source: string;
  /** Embeddings are comparable if their models have the same hash. */
  readonly sha256: string;
  /** The length of an embedding. */
  readonly dimension: number;
  /** The height, width and channels that images are resized to. */
  readonly inputShape: readonly number[];
  /** Whether it is a face model, which embeds the main face of a photo, and rejects one without a face. */
  readonly faces: boolean;
  /** The calibrated threshold of `compare`, if the model has one. */
  readonly threshold: Threshold | null;
  /** The threshold that the model's makers recommend, as OpenCV does for SFace. It applies if `threshold` is null. */
  readonly publishedThreshold?: number | undefined;
  /**
   * Returns the embedding of each box of an image, given as left, top, right and bottom in pixels. A face model takes the
   * face in the box. A box outside the image, or without a face, gets null.
   */
  embed(
    image: ImageInput,
    options: Pick<CallOptions, 'signal'> & { readonly boxes: readonly (readonly number[])[] },
  ): Promise<(Float32Array | null)[]>;
  /** Returns the L2-normalised embedding of an image, so the dot product of two is their cosine similarity. */
  embed(image: ImageInput, options?: Pick<CallOptions, 'signal'>): Promise<Float32Array>;
  /** Returns the embeddings of any number of images, in their order. */
  embed(images: readonly ImageInput[], options?: Pick<CallOptions, 'signal'>): Promise<Float32Array[]>;
  /** Returns each face of a photo with its box and embedding, the main one first. It needs a face model. */
  embedFaces(image: ImageInput, options?: FaceSearch & Pick<CallOptions, 'signal'>): Promise<EmbeddedFace[]>;
  /** Tells whether two images show the same thing. */
  compare(
    first: ImageInput,
    second: ImageInput,
    options?: Pick<CompareOptions, 'threshold' | 'far'>,
  ): Promise<CompareResult>;
  /** Waits for the pending calls, and frees the model's memory. A program may also end without it. */
  close(): Promise<void>;
}

/**
 * Loads a model once, for many calls. It runs in a process of its own, which is started again if it crashes, ignores
 * this program's signals, and ends with it.
 *
 * @param source - A run's folder, a model's folder or file, `hf://OWNER/NAME` or `s3://BUCKET/RUN`. A checkpoint's
 * folder gives the weights that were validated at its step, and the `model.safetensors` in it the raw ones. With
 * `{ faces: true }` it is the default face model, SFace, which is downloaded at its first use.
 * @example
 * const model = await loadModel('runs/latest');
 * const [first, second] = await model.embed(['a.jpg', 'b.jpg']);
 * const { same, similarity } = await model.compare('a.jpg', 'b.jpg');
 * await model.close();
 */
export async function loadModel(
  source: string | URL | (LoadModelOptions & { readonly faces: true }),
  given: LoadModelOptions = {},
): Promise<Model> {
  const core = await loadCore();
  if (typeof source === 'object' && source !== null && 'faces' in source && source.faces) {
    const { faces: _faces, ...others } = source;
    return loadModel(core.SFACE.url, { ...others, ...given });
  }
  const { signal, plugins, ...options } = given;
  const model = isInstance(source, URL) && source.protocol === 'file:' ? fileURLToPath(source) : source;
  return core.loadModel(core.loadModelOptions({ ...options, model, plugin: plugins }), { signal });
}
