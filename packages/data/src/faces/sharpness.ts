import type { Pixels } from '@circlet/pixels';
import type { Reduced } from '../image/sharp-input.ts';
import { alignedFace } from '../transforms/align/align-face.ts';

/** Detail is measured at half of a face model's usual size, where noise and JPEG blocks matter less. */
const SIDE = 56;
/** These rows and columns hold the eyes, the nose and the mouth, and no background. */
const [TOP, BOTTOM, LEFT, RIGHT] = [20, 50, 15, 41];

/** Returns the root mean square of a face's Laplacian, divided by the standard deviation of its grey levels. */
export function faceSharpness(photo: Reduced<Pixels>, landmarks: readonly number[]): number {
  const { values } = alignedFace(photo, landmarks, { height: SIDE, width: SIDE, channels: 1 });
  const at = (pixel: number): number => values[pixel] as number;
  let [sum, squares, detail] = [0, 0, 0];
  for (let row = TOP; row < BOTTOM; row++) {
    for (let pixel = row * SIDE + LEFT; pixel < row * SIDE + RIGHT; pixel++) {
      sum += at(pixel);
      squares += at(pixel) ** 2;
      detail += (4 * at(pixel) - at(pixel - 1) - at(pixel + 1) - at(pixel - SIDE) - at(pixel + SIDE)) ** 2;
    }
  }
  const contrast = squares - sum ** 2 / ((BOTTOM - TOP) * (RIGHT - LEFT));
  return contrast > 0 ? Math.round(1000 * Math.sqrt(detail / contrast)) / 1000 : 0;
}
