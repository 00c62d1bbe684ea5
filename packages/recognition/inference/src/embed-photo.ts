// Embeds one photo with a loaded model. An ordinary model takes the whole photo, and a face model takes aligned faces.
import { WorkerUsageError } from '@circlet/common';
import { type BytesDecoder, type ImageShape, NoFaceError, type ReaderVersion } from '@circlet/data';
import { severalFacesWarning } from '@circlet/data/faces';
import { unitEmbeddings } from '@circlet/evaluation';
import type { EmbeddedFace, FaceSearch } from '@circlet/index';
import { mirrorImages } from './embed/mirror-images.ts';
import type { photoFaces } from './photo-faces.ts';

/** A graph is compiled for this batch size too, so that a few waiting images can share a forward pass. */
export const SMALL_BATCH = 4;

export interface Pipeline {
  readonly shape: ImageShape;
  readonly dimension: number;
  readonly decoder: BytesDecoder;
  /** Returns the aligned faces of a photo, the main one first. Only a face model has it. */
  readonly findFaces: ReturnType<typeof photoFaces> | undefined;
  /** Queues one image for the network's next batch, and returns its raw embedding. */
  readonly forward: (pixels: Uint8Array, signal?: AbortSignal) => Promise<Float32Array>;
}

export interface PhotoFile {
  readonly bytes: Buffer;
  /** The name of the photo in messages. */
  readonly name: string;
}

export interface EmbedOptions {
  /** A face that was found earlier. It is embedded without running the detector. */
  readonly face?: FaceSearch['face'] | undefined;
  readonly signal?: AbortSignal;
  /** The number by which errors name the first image. */
  readonly firstNumber?: number;
  /** The settings of an embeddings file to match: its decoding rules, and whether it adds the flip's embedding. */
  readonly like?: { readonly readerVersion: ReaderVersion; readonly mirrored: boolean };
  /** Receives a sentence about each photo of which a face model took one of several faces. */
  readonly onWarning?: (warning: string) => void;
}

/** Returns the L2-normalised embedding of a photo, or for a face model that of its main face. */
export async function embedPhoto(
  pipeline: Pipeline,
  { bytes, name }: PhotoFile,
  options: EmbedOptions,
): Promise<Float32Array> {
  const { decoder, findFaces } = pipeline;
  const { face, signal } = options;
  const decoding = decodingOf(options);
  if (findFaces === undefined) return embedPixels(pipeline, await decoder.decode(bytes, name, decoding), options);
  // Only the embedding is returned, so the time to measure how sharp each face is can be saved.
  const [main, ...others] = await findFaces(
    { bytes, name, decoding, scope: 'main', face, skipsSharpness: true },
    signal,
  );
  if (main === undefined) throw new NoFaceError(name);
  if (others.length > 0) options.onWarning?.(severalFacesWarning(name));
  return embedPixels(pipeline, main.pixels, options);
}

export async function embedPhotoFaces(
  pipeline: Pipeline,
  file: PhotoFile,
  scope: 'main' | 'all',
  options: EmbedOptions,
): Promise<EmbeddedFace[]> {
  if (pipeline.findFaces === undefined) {
    throw new WorkerUsageError('This model does not look for faces. Train or import it with --faces.');
  }
  const photo = { ...file, decoding: decodingOf(options), scope, face: options.face, skipsSharpness: false };
  const waiting = await pipeline.findFaces(photo, options.signal);
  const embedded: EmbeddedFace[] = [];
  // The faces of a crowd join the queue a few at a time, so that other photos get their turns.
  while (waiting.length > 0) {
    const next = waiting
      .splice(0, SMALL_BATCH)
      .map(async ({ pixels, ...face }) => ({ ...face, embedding: await embedPixels(pipeline, pixels, options) }));
    embedded.push(...(await Promise.all(next)));
  }
  return embedded;
}

async function embedPixels(pipeline: Pipeline, pixels: Uint8Array, options: EmbedOptions): Promise<Float32Array> {
  const views = options.like?.mirrored === true ? [pixels, mirrorImages(pixels, pipeline.shape)] : [pixels];
  const rows = await Promise.all(views.map((view) => pipeline.forward(view, options.signal)));
  const sum = rows.reduce((a, b) => a.map((value, at) => value + (b[at] as number)));
  return unitEmbeddings(sum, pipeline.dimension).values;
}

/** `viewer` applies the EXIF orientation, as an image viewer does. Version 1 of the decoding rules ignores it. */
function decodingOf({ like }: EmbedOptions): 'version-1' | 'viewer' {
  return like?.readerVersion === 1 ? 'version-1' : 'viewer';
}
