import type { Pixels } from '@circlet/pixels';
import { warp } from '../warp.ts';
import { faceTemplate, FACE_SIDE } from './landmarks.ts';
import { similarityTransform } from './similarity.ts';

/**
 * Aligns a face as face recognition models expect: it rotates, scales and crops the image so that the landmarks best
 * match the template.
 *
 * @param landmarks Pixel x and y of the left eye, right eye, nose, left mouth corner and right mouth corner.
 * @throws Error if the landmarks coincide or are not finite
 */
export function alignFace(
  image: Pixels,
  landmarks: readonly number[],
  height: number = FACE_SIDE,
  width: number = FACE_SIDE,
): Pixels {
  return warp(image, similarityTransform(landmarks, faceTemplate(height, width)), { height, width });
}
