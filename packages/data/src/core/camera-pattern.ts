import { readable } from '@circlet/common';
import type { Item } from '../contract.ts';
import { DataOptionsError } from '../errors.ts';

/**
 * Returns a warning if a camera pattern left some images without a camera.
 *
 * @param pattern - A flag or a recipe gives text. A program that gives a RegExp may apply it to any folder, and is only warned.
 * @throws DataOptionsError if a pattern given as text matches no image
 */
export function checkCameraPattern(pattern: string | RegExp | undefined, items: Iterable<Item>): string[] {
  if (pattern === undefined) return [];
  const examples: string[] = [];
  let [numImages, numUnmatched] = [0, 0];
  for (const { id, sourceIndex } of items) {
    numImages++;
    if (sourceIndex === undefined && ++numUnmatched <= 3) examples.push(readable(id, 100));
  }
  if (numUnmatched === 0) return [];
  const names = examples.join(', ');
  if (numUnmatched === numImages && typeof pattern === 'string') {
    throw new DataOptionsError([
      `--camera-pattern '${pattern}' matches none of the file names, such as ${names}. Correct it or leave it out`,
    ]);
  }
  return [`${numUnmatched} of ${numImages} images do not match the camera pattern and have no camera: ${names}`];
}
