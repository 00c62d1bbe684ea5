import { messageOf } from '@circlet/common';
import { CorruptImageError, type ImageLocation, type ImageShape, type ResizeOptions } from '@circlet/data';
import { alignedFace, decodePixels, type Detector, type Face, faceSharpness, findFaces } from '@circlet/data/faces';
import { batcher } from './batcher.ts';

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
 * Returns a function that finds and aligns the faces of a photo in memory, to the same pixels as a loader does. Photos
 * take turns, because each is held at full size. The function throws CorruptImageError.
 */
export function photoFaces(
  detector: Detector,
  shape: ImageShape,
  resize: ResizeOptions,
): (photo: Photo, signal?: AbortSignal) => Promise<AlignedFace[]> {
  return batcher([1], async (photos: readonly Photo[]) => {
    const { bytes, name, decoding, scope, face: given } = photos[0] as Photo;
    const photo = await decodePixels(bytes, decoding, resize).catch((error: unknown) => {
      throw new CorruptImageError(name, messageOf(error));
    });
    const faces = given === undefined ? await findFaces(photo, detector, scope) : [{ ...given, score: 1 }];
    return [
      faces.map((face) => ({
        ...face,
        sharpness: faceSharpness(photo, face.landmarks),
        pixels: alignedFace(photo, face.landmarks, shape).values,
      })),
    ];
  });
}
