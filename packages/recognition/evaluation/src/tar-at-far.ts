import { EvaluationInputError } from './errors.ts';
import { type RocCurve } from './roc.ts';

/**
 * How to read the true accept rate at a false accept rate (FAR) that no threshold hits exactly:
 *
 * - `at-most` takes the lowest threshold whose FAR does not exceed the target, so it is never optimistic.
 * - `linear` interpolates between that point and the next.
 * - `nearest` takes the point with the nearest FAR, and the lower threshold in a tie.
 * - `nearest-corner` does the same among the curve's corners, as the IJB scripts do with scikit-learn's `roc_curve`.
 */
export type FarRule = 'at-most' | 'linear' | 'nearest' | 'nearest-corner';

export interface TarAtFar {
  /** The requested false accept rate. */
  readonly far: number;
  /** The true accept rate: the fraction of same-class (genuine) pairs that are accepted. */
  readonly tar: number;
  /** The FAR of the point that was used. With `linear` it equals the target. */
  readonly achievedFar: number;
  /** Pairs with at least this score are accepted. It is null if none is. */
  readonly threshold: number | null;
  /** False if there are fewer than 1/FAR different-class pairs, so that one false accept exceeds the target. */
  readonly resolvable: boolean;
}

/**
 * Returns the true accept rate (TAR) at a false accept rate (FAR), with its threshold.
 *
 * @param far - The false accept rate, in (0, 1].
 * @param rule - How to read a rate that lies between two points of the curve.
 * @example
 * tarAtFar(curve, 0.1).tar; // => 1
 */
export function tarAtFar(curve: RocCurve, far: number, rule: FarRule = 'at-most'): TarAtFar {
  if (!(far > 0 && far <= 1))
    throw new EvaluationInputError(`a false-accept rate lies above 0 and not above 1, got ${far}`);
  const { thresholds, genuineAccepted, impostorAccepted, numGenuine, numImpostor } = curve;
  // The points ascend in FAR, and `left` and `right` bracket the target. Point −1 accepts nothing.
  const farAt = (k: number): number => (k < 0 ? 0 : (impostorAccepted[k] as number) / numImpostor);
  const tarAt = (k: number): number => (k < 0 ? 0 : (genuineAccepted[k] as number) / numGenuine);
  const lastWithinFar = lastAtMost(impostorAccepted, numImpostor, far);
  const left = rule === 'nearest-corner' ? corner(curve, lastWithinFar, -1) : lastWithinFar;
  const right = rule === 'nearest-corner' ? corner(curve, lastWithinFar + 1, 1) : left + 1;
  const resolvable = far * numImpostor >= 1;
  if (rule === 'linear' && right < thresholds.length && farAt(left) < far) {
    const fraction = (far - farAt(left)) / (farAt(right) - farAt(left));
    const between = (a: number, b: number): number => a + fraction * (b - a);
    const threshold =
      left < 0 ? (thresholds[right] as number) : between(thresholds[left] as number, thresholds[right] as number);
    return { far, tar: between(tarAt(left), tarAt(right)), achievedFar: far, threshold, resolvable };
  }
  const takesNext = rule.startsWith('nearest') && right < thresholds.length && farAt(right) - far <= far - farAt(left);
  // Later points may have the same FAR as the next one, and the last of them accepts the most.
  const point = takesNext ? lastAtMost(impostorAccepted, numImpostor, farAt(right)) : left;
  const threshold = point < 0 ? null : (thresholds[point] as number);
  return { far, tar: tarAt(point), achievedFar: farAt(point), threshold, resolvable };
}

/** Returns the first corner from a point on, in one direction. A corner is an end of the curve or a change of slope. */
function corner({ genuineAccepted, impostorAccepted }: RocCurve, from: number, direction: 1 | -1): number {
  const end = genuineAccepted.length - 1;
  const turns = (counts: Float64Array, k: number): boolean =>
    (counts[k + 1] as number) - (counts[k] as number) !== (counts[k] as number) - (counts[k - 1] as number);
  let k = from;
  while (k > 0 && k < end && !turns(genuineAccepted, k) && !turns(impostorAccepted, k)) k += direction;
  return k;
}

/** The last point whose FAR is at most the target; −1 when already the first one exceeds it. */
function lastAtMost(impostorAccepted: Float64Array, numImpostor: number, far: number): number {
  let low = 0;
  let high = impostorAccepted.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((impostorAccepted[middle] as number) / numImpostor <= far) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
