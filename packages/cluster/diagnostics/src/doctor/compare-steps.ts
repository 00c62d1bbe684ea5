import { median } from '@circlet/common';
import { STEP_PARTS, type StepPart, type StepSketch, type TensorSketch } from '@circlet/protocol/internal';
import { type ErrorLimits, limitsOfPart, MAX_SCALE_ERROR, type StepLimits } from './error-limits.ts';

/** The sketches of one training, by rank and then by step. */
type Sketches = readonly (readonly StepSketch[])[];

/** How far one part of a training is from the reference's. An error is NaN if a tensor is missing or not finite. */
export interface PartComparison {
  readonly part: StepPart;
  /** The L2 distance relative to the reference's norm, for the backbone or the class weights, whichever is larger. A wrong sign gives 2. */
  readonly error: number;
  /** The tensor that differs most, and its relative distance. */
  readonly tensor: string;
  readonly tensorError: number;
  /** A tensor that is a wrong multiple of the reference's, such as 0 or −1 times it. */
  readonly scaled?: { readonly tensor: string; readonly factor: number } | undefined;
  /** The rank whose errors these are. It is the first that has failed, if any has. */
  readonly rank: number;
  readonly limits: ErrorLimits;
  readonly passed: boolean;
}

/** A tensor's sketches of all steps, end to end. */
interface Series {
  readonly size: number;
  readonly sums: readonly number[];
  readonly resolution: number;
}

/**
 * A tensor's values count as at least this fraction of those of the part's median tensor. Some have no size of their own: the
 * gradient of a bias before a batch norm is 0, apart from rounding.
 */
const MIN_RELATIVE_SIZE = 0.5;

/** Without rounded products, that noise is under a thousandth of the median tensor, so values of this fraction are real. */
const MIN_RELATIVE_SIZE_IN_FP32 = 0.02;

/** In a shorter tensor, rounding errors may be parallel to the values by chance. */
const MIN_SIZE_FOR_SCALE = 8;

/** Compares every part that the reference has computed, as a whole and tensor by tensor, on every rank. */
export function compareSteps(actual: Sketches, reference: Sketches, stepLimits: StepLimits): PartComparison[] {
  const minRelativeSize = reference[0]?.[0]?.roundsProducts ? MIN_RELATIVE_SIZE : MIN_RELATIVE_SIZE_IN_FP32;
  return STEP_PARTS.flatMap((part) => {
    const [expected] = seriesByRank(reference, part);
    if (expected === undefined || expected.size === 0) return [];
    const limits = limitsOfPart(stepLimits, part);
    const ranks = seriesByRank(actual, part).map((tensors, rank): PartComparison => {
      const errors = errorsOf(tensors, expected);
      const scaled =
        part === 'gradients' || part === 'update' ? findScaled(tensors, expected, minRelativeSize) : undefined;
      // A NaN fails both comparisons.
      return {
        part,
        ...errors,
        scaled,
        rank,
        limits,
        passed: errors.error <= limits.whole && errors.tensorError <= limits.tensor && scaled === undefined,
      };
    });
    return ranks.find(({ passed }) => !passed) ?? ranks.slice(0, 1);
  });
}

/** Says by how much a part has failed, and where. */
export function describeFailedPart({ part, error, tensor, tensorError, scaled, rank, limits }: PartComparison): string {
  const subject = `wrong ${part}${rank === 0 ? '' : ` on rank ${rank}`}`;
  if (!Number.isFinite(tensorError)) return `${subject}: ${tensor} is missing or not finite`;
  if (scaled !== undefined && error <= limits.whole)
    return `${subject}: ${scaled.tensor} is ${scaled.factor.toFixed(1)} times the reference's`;
  const percent = (fraction: number): string => `${(100 * fraction).toFixed(1)}%`;
  return `${subject}: the error is ${percent(error)} (limit ${percent(limits.whole)}), and ${percent(tensorError)} in ${tensor} (limit ${percent(limits.tensor)})`;
}

export function listErrors(parts: readonly PartComparison[]): string {
  return `relative errors: ${parts.map(({ part, error }) => `${part} ${error.toExponential(1)}`).join(', ')}`;
}

function errorsOf(
  actual: ReadonlyMap<string, Series>,
  expected: ReadonlyMap<string, Series>,
): Pick<PartComparison, 'error' | 'tensor' | 'tensorError'> {
  const tensors = [...expected].map(([name, { size, sums, resolution }]) => {
    const found = actual.get(name)?.sums ?? [];
    const distance = Math.hypot(...sums.map((sum, at) => (found[at] ?? NaN) - sum));
    return { name, size, norm: Math.hypot(...sums), distance: Math.max(0, distance - resolution) };
  });
  const minValue = MIN_RELATIVE_SIZE * medianValue(expected);
  const relative = (distance: number, norm: number): number => (distance === 0 ? 0 : distance / norm);
  const worst = tensors
    .map(({ name, size, norm, distance }) => ({
      tensor: name,
      tensorError: relative(distance, Math.max(norm, minValue * Math.sqrt(size))),
    }))
    .reduce((a, b) => (Number.isNaN(a.tensorError) || a.tensorError >= b.tensorError ? a : b));
  // The values of the class weights are often so large that they would hide those of the backbone.
  const errors = [true, false].map((isHead) => {
    const group = tensors.filter(({ name }) => /(^|\/)head\.weight$/.test(name) === isHead);
    return relative(Math.hypot(...group.map(({ distance }) => distance)), Math.hypot(...group.map(({ norm }) => norm)));
  });
  return { error: Math.max(...errors), ...worst };
}

/**
 * Finds a tensor that was zeroed, negated or multiplied. Its error is parallel to its values, whereas rounding errors point in all
 * directions. It therefore shows even in a small tensor, or in a network whose limits are wide.
 */
function findScaled(
  actual: ReadonlyMap<string, Series>,
  expected: ReadonlyMap<string, Series>,
  minRelativeSize: number,
): PartComparison['scaled'] {
  const minValue = minRelativeSize * medianValue(expected);
  for (const [tensor, { size, sums, resolution }] of expected) {
    const norm = Math.hypot(...sums);
    if (size < MIN_SIZE_FOR_SCALE || norm <= minValue * Math.sqrt(size)) continue;
    const found = actual.get(tensor)?.sums ?? [];
    const factor = sums.reduce((dot, sum, at) => dot + sum * (found[at] ?? NaN), 0) / norm ** 2;
    const parallel = Math.abs(factor - 1) * norm - resolution;
    const orthogonal = Math.hypot(...sums.map((sum, at) => (found[at] ?? NaN) - factor * sum));
    if (parallel > MAX_SCALE_ERROR * norm && parallel > 2 * orthogonal) return { tensor, factor };
  }
  return undefined;
}

/** Returns the root mean square of the median tensor, among those that are not 0. */
function medianValue(tensors: ReadonlyMap<string, Series>): number {
  const values = [...tensors.values()]
    .map(({ sums, size }) => Math.hypot(...sums) / Math.sqrt(size))
    .filter((value) => value > 0);
  return values.length === 0 ? 0 : median(values);
}

/** Returns each rank's tensors of a part by their names. All ranks get the whole of a sharded tensor. */
function seriesByRank(ranks: Sketches, part: StepPart): Map<string, Series>[] {
  const byRank = ranks.map((steps) => {
    const sketchesByName = new Map<string, TensorSketch[]>();
    for (const sketch of steps.flatMap(({ tensors }) => tensors))
      if (sketch.part === part) sketchesByName.set(sketch.name, [...(sketchesByName.get(sketch.name) ?? []), sketch]);
    return sketchesByName;
  });
  const whole = (name: string, own: readonly TensorSketch[]): Series =>
    own[0]?.isShard === true ? byRank.map((rank) => seriesOf(rank.get(name) ?? [])).reduce(addShards) : seriesOf(own);
  return byRank.map((rank) => new Map([...rank].map(([name, own]) => [name, whole(name, own)])));
}

function seriesOf(steps: readonly TensorSketch[]): Series {
  return {
    size: steps[0]?.size ?? 0,
    sums: steps.flatMap(({ sums }) => sums.map((sum) => sum ?? NaN)),
    resolution: Math.hypot(...steps.map(({ resolution }) => resolution)),
  };
}

function addShards(a: Series, b: Series): Series {
  return {
    size: a.size + b.size,
    sums: a.sums.map((sum, at) => sum + (b.sums[at] ?? NaN)),
    resolution: Math.hypot(a.resolution, b.resolution),
  };
}
