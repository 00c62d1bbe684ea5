import { messageOf } from '@circlet/common';
import {
  type BytesDecoder,
  CorruptImageError,
  type ImageLocation,
  type ImageShape,
  type Pixels,
  type ResizeOptions,
} from '@circlet/data';
import {
  alignedFace,
  decodePixels,
  type Detector,
  type Face,
  faceSharpness,
  findFaces,
  isLargePhoto,
  maybeDecodeSandboxed,
} from '@circlet/data/faces';
import { batcher } from './batcher.ts';

/** At most this many small photos wait for the detector as pixels, and the others as files. */
const MAX_DECODED_PHOTOS = 64;

interface Photo {
  readonly bytes: Buffer;
  /** The name of the photo in error messages. */
  readonly name: string;
  readonly decoding: ImageLocation['decoding'];
  /** With `main`, faces that are much smaller than one already found are not sought. */
  readonly scope: 'main' | 'all';
  /** A face that was found earlier, which is aligned without a search. */
  readonly face?: Omit<Face, 'score'> | undefined;
  /** Saves the time of measuring `sharpness`, which is then NaN. */
  readonly skipsSharpness?: boolean;
}

/** `pixels` is null if the photo is decoded only when its turn comes. */
type QueuedPhoto = Photo & { readonly pixels: Pixels | null };

/** A face with the pixels that the model takes. */
type AlignedFace = Face & { readonly sharpness: number; readonly pixels: Uint8Array };

/**
 * Returns a function that finds and aligns the faces of a photo in memory, or throws CorruptImageError.
 *
 * Small and large photos wait in separate queues, so that a large one does not hold up a webcam's frames.
 * A damaged file must not crash this process. Small JPEGs are therefore decoded in a WebAssembly sandbox, and any other
 * file only after `decoder`, a child process, has survived it.
 */
export function photoFaces(
  detector: Detector,
  decoder: Pick<BytesDecoder, 'decode'>,
  shape: ImageShape,
  resize: ResizeOptions,
  minFaceSize?: number,
): (photo: Photo, signal?: AbortSignal) => Promise<AlignedFace[]> {
  // A batcher with a batch size of 1 is a queue, so `search` gets one photo and returns one result.
  const smallQueue = batcher([1], search);
  const largeQueue = batcher([1], search);
  let numWaiting = 0;
  return async (photo, signal) => {
    try {
      numWaiting++;
      const pixels = numWaiting > MAX_DECODED_PHOTOS ? null : await maybeDecodeSandboxed(photo.bytes);
      // This trial in the child process only shows that the file is safe to decode. `search` decodes it at full size.
      if (pixels === null) await decoder.decode(photo.bytes, photo.name, photo.decoding);
      const enqueue = isLargePhoto(photo.bytes) ? largeQueue : smallQueue;
      return await enqueue({ ...photo, pixels }, signal);
    } finally {
      numWaiting--;
    }
  };

  async function search(batch: readonly QueuedPhoto[]): Promise<AlignedFace[][]> {
    const photo = batch[0] as QueuedPhoto;
    const image =
      photo.pixels ??
      (await decodePixels(photo.bytes, photo.decoding, resize).catch((error: unknown) => {
        throw new CorruptImageError(photo.name, messageOf(error));
      }));
    const known = photo.face && { ...photo.face, score: 1 };
    const faces = known === undefined ? await findFaces(image, detector, photo.scope, minFaceSize) : [known];
    const aligned = faces.map((face) => ({
      ...face,
      sharpness: photo.skipsSharpness ? NaN : faceSharpness(image, face.landmarks),
      pixels: alignedFace(image, face.landmarks, shape).values,
    }));
    return [aligned];
  }
}
