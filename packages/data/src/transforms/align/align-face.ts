import { type Pixels, toChannels } from '@circlet/pixels';
import type { ImageShape } from '../../contract.ts';
import type { Reduced } from '../../image/sharp-input.ts';
import { smoothWarp, warp } from '../warp.ts';
import { similarityTransform } from './similarity.ts';

/**
 * Aligns a face as face recognition models expect: it rotates, scales and crops the image so that the landmarks best
 * match the template.
 *
 * @param landmarks Pixel x and y of the left eye, right eye, nose, left mouth corner and right mouth corner.
 * @throws Error if the landmarks coincide or are not finite
 */
export function alignFace(image: Pixels, landmarks: readonly number[], height = 112, width = 112): Pixels {
  return warp(image, similarityTransform(landmarks, faceTemplate(height, width)), { height, width });
}

/**
 * Works like {@link alignFace}, but for any model's input shape, and antialiases a large face while shrinking it.
 *
 * @param face The landmarks in pixels of the image file, or `aligned` if the image follows the template of its own size.
 * @throws Error if the landmarks coincide or are not finite
 */
export function alignedFace(photo: Reduced<Pixels>, face: readonly number[] | 'aligned', shape: ImageShape): Pixels {
  const isReady = face === 'aligned' && photo.height === shape.height && photo.width === shape.width;
  const landmarks = face === 'aligned' ? templateOfAnySize(photo) : face.map((value) => value * (photo.scale ?? 1));
  const aligned = isReady ? photo : smoothWarp(photo, similarityTransform(landmarks, templateOfAnySize(shape)), shape);
  return { ...shape, values: toChannels(aligned, shape.channels) };
}

/** A size without an established template gets that of 112 × 112, scaled to its height and centred. */
export function templateOfAnySize({ height, width }: Pick<ImageShape, 'height' | 'width'>): readonly number[] {
  if (height === width && height % 128 === 0) return faceTemplate(height, width);
  return FACE_TEMPLATE.map((value, i) => (value * height) / 112 + (i % 2 === 0 ? (width - height) / 2 : 0));
}

/**
 * These are ArcFace's five landmarks in an aligned face of 112 × 112 pixels: x and y of the left eye, right eye, nose,
 * left and right mouth corner. Source: deepinsight/insightface python-package/insightface/utils/face_align.py.
 */
export const FACE_TEMPLATE: readonly number[] = [
  38.2946, 51.6963, 73.5318, 51.5014, 56.0252, 71.7366, 41.5493, 92.3655, 70.7299, 92.2041,
];

/**
 * Returns the landmark template for a face size. Multiples of 112 scale it. Multiples of 128 add a margin of 8 on the
 * left and right, as InsightFace does. 112 × 96 is SphereFace's size, which is 8 narrower on each side.
 *
 * @throws RangeError for other sizes, which have no established template
 */
export function faceTemplate(height: number, width: number): readonly number[] {
  if (height === 112 && width === 96) return FACE_TEMPLATE.map((value, i) => (i % 2 === 0 ? value - 8 : value));
  if (height === width && height > 0 && height % 112 === 0) return FACE_TEMPLATE.map((value) => (value * height) / 112);
  if (height === width && height > 0 && height % 128 === 0) {
    const scale = height / 128;
    return FACE_TEMPLATE.map((value, i) => value * scale + (i % 2 === 0 ? 8 * scale : 0));
  }
  throw new RangeError(`a face template is of 112k × 112k, 128k × 128k or 112 × 96, not ${height} × ${width}`);
}

/**
 * Reduces the 68 landmarks of dlib and iBUG to five. Each eye is the mean of its corners (36 and 39, 42 and 45), the
 * nose is 30, and the mouth corners are 48 and 54.
 * @param points68 The x and y of each landmark, [68 × 2].
 */
export function fiveOf68(points68: readonly number[]): number[] {
  if (points68.length !== 136) throw new RangeError(`expected 68 landmarks, got ${points68.length / 2}`);
  const point = (index: number): [number, number] => [points68[2 * index] as number, points68[2 * index + 1] as number];
  const mean = (a: number, b: number): number[] =>
    [0, 1].map((axis) => ((point(a)[axis] as number) + (point(b)[axis] as number)) / 2);
  return [...mean(36, 39), ...mean(42, 45), ...point(30), ...point(48), ...point(54)];
}
