// A fingerprint shows only an image's layout, which two filled-in forms share. So images whose fingerprints match are
// compared again as the RGB squares of SIDE × SIDE pixels that those were made from.
import { fingerprintOf, SIDE } from './fingerprints.ts';
import { checksumOf, contrastOf, nearestEarlier, originalsOf } from './match-fingerprints.ts';

/** In any spot of 2×2 pixels, copies differ by at most twice the image's contrast, and at most this many levels. */
const MAX_SPOT_DIFFERENCE = 32;

/**
 * Works as `matchFingerprints`, but takes images for copies only if they agree in detail too.
 * @param squareAt - Returns null for an image that is not at hand, whose fingerprint then decides alone.
 */
export async function matchCopies(
  fingerprints_NF: Uint8Array,
  squareAt: (index: number) => Promise<Uint8Array | null>,
): Promise<Int32Array> {
  const nearest_N = await nearestEarlier(fingerprints_NF);
  for (const [index, match] of nearest_N.entries()) {
    if (match === -1 || checksumOf(fingerprints_NF, match) === checksumOf(fingerprints_NF, index)) continue;
    const [earlier, square] = await Promise.all([squareAt(match), squareAt(index)]);
    if (earlier !== null && square !== null && differInDetail(earlier, square)) nearest_N[index] = -1;
  }
  return originalsOf(fingerprints_NF, nearest_N);
}

export function differInDetail(earlier: Uint8Array, square: Uint8Array): boolean {
  const limit = Math.min(MAX_SPOT_DIFFERENCE, 2 * contrastOf(fingerprintOf(square), 0));
  return hasDifferingSpot(earlier, square, limit) || hasDifferingSpot(square, earlier, limit);
}

/**
 * Returns whether some 2×2 pixels of `square` lie outside the range of the nearby pixels of `other` by more than `limit`
 * on average. Blurring and small shifts stay inside that range, but another letter or other eyes do not.
 */
function hasDifferingSpot(square: Uint8Array, other: Uint8Array, limit: number): boolean {
  const offsetOf = (y: number, x: number, channel: number): number => 3 * (y * SIDE + x) + channel;
  const difference = (y: number, x: number, channel: number): number =>
    Math.abs((square[offsetOf(y, x, channel)] as number) - (other[offsetOf(y, x, channel)] as number));
  function excess(y: number, x: number, channel: number): number {
    let [lowest, highest] = [255, 0];
    for (let row = Math.max(0, y - 1); row <= Math.min(SIDE - 1, y + 1); row++) {
      for (let column = Math.max(0, x - 1); column <= Math.min(SIDE - 1, x + 1); column++) {
        const nearby = other[offsetOf(row, column, channel)] as number;
        lowest = Math.min(lowest, nearby);
        highest = Math.max(highest, nearby);
      }
    }
    const value = square[offsetOf(y, x, channel)] as number;
    return Math.max(0, value - highest, lowest - value);
  }
  const isOverLimit = (of: typeof excess, y: number, x: number, channel: number): boolean =>
    of(y, x, channel) + of(y, x + 1, channel) + of(y + 1, x, channel) + of(y + 1, x + 1, channel) > 4 * limit;
  for (let y = 0; y < SIDE; y += 2) {
    for (let x = 0; x < SIDE; x += 2) {
      for (let channel = 0; channel < 3; channel++) {
        // The plain difference is cheaper, and never smaller than the excess.
        if (isOverLimit(difference, y, x, channel) && isOverLimit(excess, y, x, channel)) return true;
      }
    }
  }
  return false;
}
