import type { Pixels } from '@circlet/pixels';
import { warp } from '../warp.ts';
import { faceTemplate, FACE_SIDE } from './landmarks.ts';
import { similarityTransform } from './similarity.ts';

/**
 * The face of an image, turned and scaled so that its landmarks come nearest to the template's: what face networks are trained on.
 *
 * @param landmarks x and y of left eye, right eye, nose, left and right corner of the mouth, in pixels of the image
 * @throws Error with a sentence where the landmarks say nothing
 */
export function alignFace(
  image: Pixels,
  landmarks: readonly number[],
  height: number = FACE_SIDE,
  width: number = FACE_SIDE,
): Pixels {
  return warp(image, similarityTransform(landmarks, faceTemplate(height, width)), { height, width });
}
