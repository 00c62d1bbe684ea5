import { messageOf } from '@circlet/common';
import { CorruptImageError, type ImageLocation, type ImageShape, type ResizeOptions } from '@circlet/data';
import {
  alignedFace,
  decodePixels,
  type Detector,
  type Face,
  faceSharpness,
  findFaces,
  maybeJpegTraits,
} from '@circlet/data/faces';
import { batcher } from './batcher.ts';

/** A small photo has at most a webcam's pixels. Formats other than JPEG are judged by the size of their file. */
const [MAX_SMALL_PIXELS, MAX_SMALL_BYTES] = [1280 * 960, 2 ** 19];

interface Photo {
  readonly bytes: Uint8Array;
  /** The name of the photo in error messages. */
  readonly name: string;
  readonly decoding: ImageLocation['decoding'];
  readonly scope: Parameters<typeof findFaces>[2];
  /** A face that was found earlier, which is aligned without a search. */
  readonly face?: Omit<Face, 'score'> | undefined;
}

/** A face with the pixels that the model takes. */
type AlignedFace = Face & { readonly sharpness: number; readonly pixels: Uint8Array };

/**
 * Returns a function that finds and aligns the faces of a photo in memory, to the same pixels as a loader does. Only one
 * large and one small photo are held at a time, and the two take turns at the detector, view by view.
 * The function throws CorruptImageError.
 */
export function photoFaces(
  detector: Detector,
  shape: ImageShape,
  resize: ResizeOptions,
  minFaceSize?: number,
): (photo: Photo, signal?: AbortSignal) => Promise<AlignedFace[]> {
  const search = async (photos: readonly Photo[]): Promise<AlignedFace[][]> => {
    const { bytes, name, decoding, scope, face: given } = photos[0] as Photo;
    const photo = await decodePixels(bytes, decoding, resize).catch((error: unknown) => {
      throw new CorruptImageError(name, messageOf(error));
    });
    const faces = given === undefined ? await findFaces(photo, detector, scope, minFaceSize) : [{ ...given, score: 1 }];
    return [
      faces.map((face) => ({
        ...face,
        sharpness: faceSharpness(photo, face.landmarks),
        pixels: alignedFace(photo, face.landmarks, shape).values,
      })),
    ];
  };
  const [small, large] = [batcher([1], search), batcher([1], search)];
  return (photo, signal) => (isLarge(photo.bytes) ? large : small)(photo, signal);
}

function isLarge(bytes: Uint8Array): boolean {
  const jpeg = maybeJpegTraits(bytes);
  return jpeg === null ? bytes.length > MAX_SMALL_BYTES : jpeg.numPixels > MAX_SMALL_PIXELS;
}
