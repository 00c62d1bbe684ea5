import { median } from '@circlet/common';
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

export interface Variant extends VariantRun {
  readonly division: StepDivision | null;
  /** The largest relative differences from the reference's first steps, or null if there is nothing to compare. */
  readonly difference: { readonly loss: number; readonly gradientNorm: number } | null;
  /** The reason not to use this variant, or null if it works. */
  readonly problem: string | null;
}

export interface Comparison {
  readonly variants: readonly Variant[];
  /** The flags of the variant that the others are compared with, or null if none has trained. */
  readonly reference: readonly string[] | null;
  readonly fastest: Variant | null;
}

/** Rounding differences grow from step to step, so only the first ones are compared. */
const COMPARED_STEPS = 3;
/** These are the limits of the tiny network's test in 16 bits, for its loss and its update. */
const TOLERANCE = { loss: 0.03, gradientNorm: 0.25 };
/** A later variant must be faster by this factor, so that noise recommends no flag. */
const MIN_SPEEDUP = 1.03;

/**
 * Lists the flags of each variant. The first is the recipe as it is. Those that only a GPU can prove follow, and each
 * later one relies on less.
 *
 * @param hasBf16 - Whether the GPUs compute in bf16, which is then the default.
 */
export function variantFlags(numGpus: number, hasBf16: boolean): string[][] {
  const [withoutXla, float32Buckets] = ['--set=xla=false', '--set=collective.bf16Buckets=null'];
  return [
    [],
    ['--set=timestampedAllocator=true'],
    ['--set=xla=true'],
    ...(hasBf16 ? [] : [['--precision=fp16']]),
    [withoutXla],
    // A single GPU has no buckets.
    ...(hasBf16 && numGpus > 1 ? [[float32Buckets], [withoutXla, float32Buckets]] : []),
    ...(hasBf16 ? [['--precision=fp32', withoutXla, float32Buckets]] : []),
  ];
}

/** Compares each run with the last one that has trained, which relies on the least, and finds the fastest that agrees. */
export function compareVariants(runs: readonly VariantRun[]): Comparison {
  const reference = runs.findLast((run) => ownProblem(run) === null);
  const variants = runs.map((run): Variant => {
    const isComparable = reference !== undefined && run !== reference && run.steps.length > 0;
    const difference = isComparable ? differenceOf(run.steps, reference.steps) : null;
    const agrees =
      difference === null || (difference.loss <= TOLERANCE.loss && difference.gradientNorm <= TOLERANCE.gradientNorm);
    const problem = ownProblem(run) ?? (agrees ? null : 'its first steps differ from those of the reference');
    return { ...run, division: run.steps.length > 1 ? divideStep(run.steps) : null, difference, problem };
  });
  const secondsOf = (variant: Variant | null): number => variant?.division?.step ?? Infinity;
  const fastest = variants
    .filter(({ problem }) => problem === null)
    .reduce<Variant | null>((best, next) => (MIN_SPEEDUP * secondsOf(next) < secondsOf(best) ? next : best), null);
  return { variants, reference: reference?.flags ?? null, fastest };
}

function ownProblem({ failure, steps }: VariantRun): string | null {
  if (failure !== null) return failure;
  if (steps.length < 2) return 'the recipe has only one step, which cannot be timed';
  return steps.some(({ gradientNorm }) => gradientNorm > 0) ? null : 'its gradients are all zero';
}

function differenceOf(steps: readonly LoggedStep[], reference: readonly LoggedStep[]): Variant['difference'] {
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
