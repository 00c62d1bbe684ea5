import { release } from 'node:os';
import { CIRCLET_VERSION, formatBytes } from '@circlet/common';
import { readable } from '@circlet/protocol';
import type { Gpu } from '@circlet/tensorflow/hardware';
import { describeFailedPart, listErrors } from './compare-steps.ts';
import type { Finding } from './finding.ts';
import type { GpuFacts } from './machine/gpu-facts.ts';
import type { GpuTrial, TrialComparison } from './machine/gpu-trial.ts';

/**
 * Formats `circlet doctor`'s test of GPU against CPU training for a bug report. It adds no host, path or UUID.
 *
 * @param hasRecipeFailed - Whether the check of `--recipe` has found an error.
 */
export function formatGpuTrial(
  trial: GpuTrial,
  gpus: readonly Gpu[],
  facts: readonly GpuFacts[],
  hasRecipeFailed = false,
): string {
  const { runtime, failure } = trial;
  const cuda = runtime?.cuda ? `, cuDNN ${runtime.cuda.cudnn}, driver's CUDA ${runtime.cuda.driverCuda}` : '';
  const lines = [
    `circlet doctor --gpus: ${trial.passed && !hasRecipeFailed ? 'PASSED' : 'FAILED'}`,
    `Circlet ${CIRCLET_VERSION}, Node ${process.versions.node}, ${process.platform} ${release()} ${process.arch}`,
    ...(runtime === null ? [] : [`TensorFlow ${runtime.version}${cuda}`]),
    ...gpus.map(({ name, capability, board }, rank) => {
      const own = facts.find(({ uuid }) => uuid === board.uuid);
      const more = own === undefined ? '' : `, ${formatBytes(own.memoryBytes)}, driver ${own.driver}`;
      return `rank ${rank}: GPU ${board.index}, ${name}, compute capability ${capability?.toFixed(1) ?? 'unknown'}${more}`;
    }),
    ...(failure === null ? ['The all-reduce self-check passed on every rank.'] : failure.split('\n')),
    ...trial.comparisons.flatMap((comparison) => [comparisonLine(comparison), ...partLines(comparison)]),
    ...(trial.remedy == null ? [] : [`The failed trials pass with ${trial.remedy.join(' ')}.`]),
    ...(trial.isIntermittent ? ['The failed trials passed when they were repeated unchanged.'] : []),
    ...(hasRecipeFailed ? ['FAILED the recipe, whose variants the next block lists'] : []),
  ];
  return ['```text', ...lines.map((line) => readable(line, 1_500)), '```'].join('\n');
}

/**
 * Names the crash, or the first wrong part of each failed trial, from which the others may follow, and says what to do.
 *
 * @param where - The devices, such as "2 GPUs".
 */
export function describeFailedTrial({ failure, comparisons, remedy, isIntermittent }: GpuTrial, where: string): string {
  // The remedy comes first, because TensorFlow's error may have many lines.
  if (failure !== null)
    return remedy == null ? failure : `train with ${remedy.join(' ')}, which avoids this error: ${failure}`;
  const faults = comparisons
    .filter(({ passed }) => !passed)
    .map(({ name, parts = [], firstWrongPart: part, replicasAreEqual }) => {
      if (parts.length === 0) return `no ${name}`;
      return part === undefined && !replicasAreEqual ? 'unequal replicas' : `wrong ${part ?? 'loss'}`;
    });
  const withoutRemedy = isIntermittent
    ? 'the fault appears only now and then'
    : 'turning off XLA, bf16 buckets and mixed precision does not help';
  const advice =
    remedy == null
      ? `${withoutRemedy}, so report the block below`
      : `the results are right with ${remedy.join(' ')}, so train with that, and report the block below`;
  return `training on ${where} does not give the CPU's results: ${[...new Set(faults)].join(', ')}; ${advice}`;
}

/** Says how to find a faulty GPU. The all-reduce spreads its wrong values over all ranks, so the results cannot name it. */
export function withSearchForBadGpu(finding: Finding, gpus: readonly Gpu[]): Finding {
  if (finding.severity !== 'error' || gpus.length < 2) return finding;
  const ids = gpus.map(({ id }) => id).join(', ');
  const search = `one faulty GPU can cause this error, so first repeat this command for each GPU alone, with CUDA_VISIBLE_DEVICES set to one of ${ids}. If only some fail, train without those, and otherwise go by the following`;
  return { ...finding, text: `${search}: ${finding.text}` };
}

function partLines({ parts = [] }: TrialComparison): string[] {
  const failed = parts.filter(({ passed }) => !passed).map(describeFailedPart);
  return (failed.length > 0 || parts.length === 0 ? failed : [listErrors(parts)]).map((line) => `       ${line}`);
}

function comparisonLine(comparison: TrialComparison): string {
  const { name, precision, lossError, updateError, replicasAreEqual, passed } = comparison;
  return (
    `${passed ? 'ok    ' : 'FAILED'} ${name} (${precision}): relative to the CPU, the loss differs by ${lossError.toExponential(1)} ` +
    `and the weight update by ${updateError.toExponential(1)}; replicas ${replicasAreEqual ? 'are equal' : 'DIFFER'}`
  );
}
