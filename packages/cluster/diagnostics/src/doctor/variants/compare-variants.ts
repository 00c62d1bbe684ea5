import { median } from '@circlet/common';
import { compareSteps, describeFailedPart, type PartComparison } from '../compare-steps.ts';
import { mayBeRounding, recipeLimits } from '../error-limits.ts';
import { followsRemedy, type GpuTrial } from '../machine/gpu-trial.ts';
import type { LoggedStep, VariantRun } from './run-variant.ts';

/** A typical step of rank 0, in seconds. The four parts add up to `step`. */
export interface StepDivision {
  readonly step: number;
  /** The time in which the GPU is idle, although it waits for neither images nor other ranks. */
  readonly host: number | null;
  /** The time in which a kernel runs. It is null, like `host`, if the GPU's utilization is unknown. */
  readonly device: number | null;
  /** The wait for collective ops that the backward pass does not hide. */
  readonly allReduce: number;
  readonly input: number;
}

export interface Variant extends Omit<VariantRun, 'sketches' | 'repeated'> {
  readonly division: StepDivision | null;
  /** The largest relative differences from the reference's first steps, or null if there is nothing to compare. */
  readonly difference: { readonly loss: number; readonly gradientNorm: number } | null;
  /** The reason not to use this variant, or null if it works. */
  readonly problem: string | null;
  /** The gradients, the update and the other results of the first step, beside the reference's. */
  readonly parts: readonly PartComparison[];
  /** Whether the problem is only that the update could not be confirmed. */
  readonly isUnverified: boolean;
}

export interface Comparison {
  readonly variants: readonly Variant[];
  /** The flags of the variant that the others are compared with, or null if none has trained. */
  readonly reference: readonly string[] | null;
  /** Whether the reference is in 16 bits, so that nothing has checked that precision. */
  readonly lacksFp32Reference: boolean;
  readonly fastest: Variant | null;
  /** The variant that would be `fastest`, if the tiny networks had not failed with all settings. */
  readonly fastestUnconfirmed: Variant | null;
  /** The number of variants that agree with the reference, which is one of them, whatever the tiny networks have shown. */
  readonly numAgreeing: number;
}

/** Rounding differences grow from step to step, so only the first ones are compared. */
export const COMPARED_STEPS = 3;
/** These limits hold for each of those steps. The first step is also compared tensor by tensor. */
const TOLERANCE = { loss: 0.03, gradientNorm: 0.25 };
/** A later variant must be faster by this factor, so that noise recommends no flag. */
const MIN_SPEEDUP = 1.03;

const OPT_INS: ReadonlySet<string> = new Set([
  '--set=timestampedAllocator=true',
  '--set=collective.nccl=true',
  '--precision=fp16',
]);

/**
 * Lists the flags of each variant. The first is the recipe as it is. Those that only a GPU can prove follow, and each
 * later one relies on less.
 *
 * @param hasBf16 - Whether the GPUs compute in bf16, which is then the default.
 * @param recipe - The user's recipe as YAML.
 * @param remedy - The flags without which the tiny networks were wrong.
 */
export function variantFlags(
  numGpus: number,
  hasBf16: boolean,
  recipe: string = '',
  remedy: GpuTrial['remedy'] = [],
): string[][] {
  const hasTimestampedAllocator = /^timestampedAllocator: true/m.test(recipe);
  const mayUse16Bits = hasBf16 || /^precision: \w+16/m.test(recipe);
  const [fp32, withoutXla, float32Buckets] = [
    '--precision=fp32',
    '--set=xla=false',
    '--set=collective.bf16Buckets=null',
  ];
  const variants = [
    [],
    ...(hasTimestampedAllocator ? [[]] : [['--set=timestampedAllocator=true']]),
    ...(numGpus > 1 && !/^ *(nccl: true|xla: false|deterministic: true)/m.test(recipe)
      ? [['--set=collective.nccl=true']]
      : []),
    ...(hasBf16 ? [] : [['--precision=fp16']]),
    [withoutXla],
    // A single GPU has no buckets.
    ...(hasBf16 && numGpus > 1 ? [[float32Buckets], [withoutXla, float32Buckets]] : []),
    // If only mixed precision is faulty, the run need not give up XLA as well.
    ...(mayUse16Bits && remedy?.join() === fp32 ? [[fp32]] : []),
    ...(mayUse16Bits ? [[fp32, withoutXla, float32Buckets]] : []),
  ];
  const defaultAllocator = hasTimestampedAllocator ? ['--set=timestampedAllocator=false'] : [];
  return variants.map((flags, index) => (index === 0 ? flags : [...flags, ...defaultAllocator]));
}

/**
 * Compares each run with the last one that has trained, which relies on the least, and finds the fastest that agrees.
 *
 * @param remedy - The flags without which the tiny networks were wrong, or null if they were wrong with any. The reference runs
 * on the GPUs too, so it may share such a fault.
 */
export function compareVariants(runs: readonly VariantRun[], remedy: GpuTrial['remedy'] = []): Comparison {
  // Nothing checks the reference's update, so it must not be a variant that turns an optimization on.
  const hasTrained = (run: VariantRun): boolean => ownProblem(run) === null || ownProblem(run.repeated ?? run) === null;
  const cautious = runs.filter((run) => hasTrained(run) && !run.flags.some((flag) => OPT_INS.has(flag)));
  const reference = cautious.at(-1);
  // In 16 bits, the sensitivity includes the rounding of the activations. A fault could raise it too, so it never makes a variant pass.
  const noise =
    runs.map((run) => run.repeated ?? run).findLast(({ sketches }) => sketches[0]?.roundsProducts)?.sketches[0]
      ?.sensitivity ?? 0;
  const verdictOf = (run: VariantRun): Verdict => {
    const verdict = verdictOn(run.repeated ?? run, reference?.repeated ?? reference, noise);
    // A fault may show only at a variant's own shapes, so it is also compared with the most cautious one that has those.
    const peer = cautious.findLast((other) => microBatchesOf(other).join() === microBatchesOf(run).join());
    if (verdict.problem !== null || run.repeated === undefined || peer === undefined) return verdict;
    const atOwnShapes = verdictOn(run, peer, noise);
    return atOwnShapes.problem === null ? verdict : atOwnShapes;
  };
  const compared = runs.map((run): Variant => {
    const { sketches: _sketches, repeated: _repeated, ...reported } = run;
    const own = ownProblem(run);
    const verdict = own !== null || run === reference ? { ...NOT_COMPARED, problem: own } : verdictOf(run);
    return { ...reported, division: run.steps.length > 1 ? divideStep(run.steps) : null, ...verdict };
  });
  const variants = compared.map((variant, index): Variant => {
    const hasFailed = variant.problem !== null && !variant.isUnverified;
    if (hasFailed) return variant;
    if (remedy === null)
      return { ...variant, problem: 'it may share the fault that the tiny networks have shown', isUnverified: true };
    if (runs[index]?.sketches.every((sketch) => followsRemedy(sketch, remedy))) return variant;
    const problem = `it may share the fault of the tiny networks, which fail without ${remedy.join(' ')}`;
    return { ...variant, problem, isUnverified: true };
  });
  return {
    variants,
    reference: reference?.flags ?? null,
    lacksFp32Reference: reference?.sketches[0]?.uses.mixedPrecision === true,
    fastest: fastestOf(variants),
    fastestUnconfirmed: remedy === null ? fastestOf(compared) : null,
    numAgreeing: compared.filter(({ problem }) => problem === null).length,
  };
}

function fastestOf(variants: readonly Variant[]): Variant | null {
  const secondsOf = (variant: Variant | null): number => variant?.division?.step ?? Infinity;
  return variants
    .filter(({ problem }) => problem === null)
    .reduce<Variant | null>((best, next) => (MIN_SPEEDUP * secondsOf(next) < secondsOf(best) ? next : best), null);
}

type Verdict = Pick<Variant, 'difference' | 'parts' | 'problem' | 'isUnverified'>;

const NOT_COMPARED = { difference: null, parts: [], isUnverified: false };

function verdictOn(run: VariantRun, reference: VariantRun | undefined, noise: number): Verdict {
  const unverified = (reason: string): Pick<Verdict, 'problem' | 'isUnverified'> => ({
    problem: `its update could not be compared, because ${reason}`,
    isUnverified: true,
  });
  if (reference === undefined) return { ...NOT_COMPARED, ...unverified('no more cautious variant has trained') };
  const failure = ownProblem(run) ?? ownProblem(reference);
  if (failure !== null) return { ...NOT_COMPARED, ...unverified(`a run with equal micro-batches failed: ${failure}`) };
  if (microBatchesOf(run).join() !== microBatchesOf(reference).join())
    return { ...NOT_COMPARED, ...unverified('the reference took other micro-batches') };

  const sensitivity = reference.sketches[0]?.sensitivity ?? 0;
  const roundsProducts = [...run.sketches, ...reference.sketches].some((sketch) => sketch.roundsProducts);
  const byRank = ({ sketches }: VariantRun): VariantRun['sketches'][] => sketches.map((sketch) => [sketch]);
  const limits = recipeLimits(roundsProducts, sensitivity);
  const parts = compareSteps(byRank(run), byRank(reference), limits);
  const difference = differenceOf(run.steps, reference.steps);
  const failed = parts.filter(({ passed }) => !passed);
  const wrong = failed.find(
    ({ part, error, scaled }) =>
      part === 'running statistics' ||
      !(roundsProducts && mayBeRounding(error, noise, sensitivity, scaled !== undefined)),
  );
  if (wrong !== undefined) return { difference, parts, problem: describeFailedPart(wrong), isUnverified: false };
  if (failed.length > 0 && difference.loss <= TOLERANCE.loss) {
    const reason = `rounding alone changes this network's gradients by ${(100 * noise).toFixed(0)}%`;
    return { difference, parts, ...unverified(reason) };
  }
  const agrees =
    difference.loss <= TOLERANCE.loss &&
    difference.gradientNorm <= Math.max(TOLERANCE.gradientNorm, limits.backward.whole);
  if (agrees && !showsUpdate(reference))
    return { difference, parts, ...unverified('the learning rate is too small to change float32 weights') };
  return {
    difference,
    parts,
    problem: agrees ? null : 'its first steps differ from those of the reference',
    isUnverified: false,
  };
}

function showsUpdate({ sketches }: VariantRun): boolean {
  return sketches
    .flatMap(({ tensors }) => tensors)
    .some(({ part, sums, resolution }) => part === 'update' && Math.hypot(...sums.map(Number)) > 3 * resolution);
}

export function microBatchesOf({ sketches }: VariantRun): number[] {
  return sketches.flatMap(({ microBatchSizes }) => microBatchSizes);
}

export function ownProblem({ failure, steps, sketches }: VariantRun): string | null {
  if (failure !== null) return failure;
  if (steps.length < 2) return 'the recipe has only one step, which cannot be timed';
  if (sketches.length === 0) return 'its workers did not record their first step';
  return steps.some(({ gradientNorm }) => gradientNorm > 0) ? null : 'its gradients are all zero';
}

function differenceOf(
  steps: readonly LoggedStep[],
  reference: readonly LoggedStep[],
): NonNullable<Variant['difference']> {
  const largest = (key: 'loss' | 'gradientNorm'): number =>
    Math.max(
      ...steps.slice(0, Math.min(COMPARED_STEPS, reference.length)).map((step, index) => {
        const expected = (reference[index] as LoggedStep)[key];
        return step[key] === expected ? 0 : Math.abs(step[key] / expected - 1);
      }),
    );
  return { loss: largest('loss'), gradientNorm: largest('gradientNorm') };
}

/**
 * Averages the later half of the steps, because the first ones compile and use up the images that were read ahead. A
 * median would miss a loader that stalls every few steps.
 */
function divideStep(allSteps: readonly LoggedStep[]): StepDivision {
  const steps = allSteps.slice(Math.floor(allSteps.length / 2));
  const mean = (value: (step: LoggedStep) => number | undefined): number =>
    steps.reduce((sum, step) => sum + (value(step) ?? 0), 0) / steps.length;
  const input = mean(({ seconds }) => seconds['waiting for data']);
  const training = mean(({ seconds }) => (seconds['gradients'] ?? 0) + (seconds['apply'] ?? 0));
  const step = input + training;
  const waited = Math.min(
    training,
    mean(({ waitedSeconds }) => waitedSeconds),
  );
  const samples = steps.flatMap(({ utilization }) => utilization ?? []);
  if (samples.length === 0) return { step, host: null, device: null, allReduce: waited, input };
  // A GPU may still work through its queue while the host waits for other ranks, and that time is the device's.
  const device = Math.min(training, median(samples) * step);
  const allReduce = Math.min(waited, training - device);
  return { step, host: training - device - allReduce, device, allReduce, input };
}
