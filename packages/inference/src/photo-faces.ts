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
  readonly scope: Parameters<typeof findFaces>[2];
  /** A face that was found earlier, which is aligned without a search. */
  readonly face?: Omit<Face, 'score'> | undefined;
  /** Saves the time of measuring `sharpness`, which is then NaN. */
  readonly skipsSharpness?: boolean;
}

/** A face with the pixels that the model takes. */
type AlignedFace = Face & { readonly sharpness: number; readonly pixels: Uint8Array };

/**
 * Returns a function that finds and aligns the faces of a photo in memory, to the same pixels as a loader does. Only one
 * large and one small photo are searched at a time, and neither waits for the other's end.
 * The function throws CorruptImageError.
 */
export function photoFaces(
  detector: Detector,
  decoder: Pick<BytesDecoder, 'decode'>,
  shape: ImageShape,
  resize: ResizeOptions,
  minFaceSize?: number,
): (photo: Photo, signal?: AbortSignal) => Promise<AlignedFace[]> {
  const search = async (photos: readonly (Photo & { readonly pixels: Pixels | null })[]): Promise<AlignedFace[][]> => {
    const {
      bytes,
      name,
      decoding,
      scope,
      face: knownFace,
      skipsSharpness,
      pixels,
    } = photos[0] as (typeof photos)[number];
    const photo =
      pixels ??
      (await decodePixels(bytes, decoding, resize).catch((error: unknown) => {
        throw new CorruptImageError(name, messageOf(error));
      }));
    const faces =
      knownFace === undefined ? await findFaces(photo, detector, scope, minFaceSize) : [{ ...knownFace, score: 1 }];
    return [
      faces.map((face) => ({
        ...face,
        sharpness: skipsSharpness ? NaN : faceSharpness(photo, face.landmarks),
        pixels: alignedFace(photo, face.landmarks, shape).values,
      })),
    ];
  };
  // A batcher with a batch size of 1 is a queue that runs one search at a time.
  const [searchSmall, searchLarge] = [batcher([1], search), batcher([1], search)];
  let numWaiting = 0;
  return async (photo, signal) => {
    try {
      numWaiting++;
      const pixels = numWaiting > MAX_DECODED_PHOTOS ? null : await maybeDecodeSandboxed(photo.bytes);
      // A file that was not decoded in the sandbox is first tried in a child process, in case it crashes the decoder.
      if (pixels === null) await decoder.decode(photo.bytes, photo.name, photo.decoding);
      return await (isLargePhoto(photo.bytes) ? searchLarge : searchSmall)({ ...photo, pixels }, signal);
    } finally {
      numWaiting--;
    }
  };
}
