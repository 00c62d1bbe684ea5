import { release } from 'node:os';
import { CIRCLET_VERSION, formatBytes } from '@circlet/common';
import { readable } from '@circlet/protocol';
import type { Gpu } from '@circlet/tensorflow/hardware';
import type { GpuFacts } from './machine/gpu-facts.ts';
import type { GpuTrial, TrialComparison } from './machine/gpu-trial.ts';

/** Formats `circlet doctor`'s test of GPU against CPU training for a bug report. It adds no host, path or UUID. */
export function formatGpuTrial(trial: GpuTrial, gpus: readonly Gpu[], facts: readonly GpuFacts[]): string {
  const { runtime, failure } = trial;
  const cuda = runtime?.cuda ? `, cuDNN ${runtime.cuda.cudnn}, driver's CUDA ${runtime.cuda.driverCuda}` : '';
  const lines = [
    `circlet doctor --gpus: ${trial.passed ? 'PASSED' : 'FAILED'}`,
    `Circlet ${CIRCLET_VERSION}, Node ${process.versions.node}, ${process.platform} ${release()} ${process.arch}`,
    ...(runtime === null ? [] : [`TensorFlow ${runtime.version}${cuda}`]),
    ...gpus.map(({ name, capability, board }, rank) => {
      const own = facts.find(({ uuid }) => uuid === board.uuid);
      const more = own === undefined ? '' : `, ${formatBytes(own.memoryBytes)}, driver ${own.driver}`;
      return `rank ${rank}: GPU ${board.index}, ${name}, compute capability ${capability?.toFixed(1) ?? 'unknown'}${more}`;
    }),
    ...(failure === null ? ['The all-reduce self-check passed on every rank.'] : failure.split('\n')),
    ...trial.comparisons.map(comparisonLine),
  ];
  return ['```text', ...lines.map((line) => readable(line, 1_500)), '```'].join('\n');
}

function comparisonLine(comparison: TrialComparison): string {
  const { name, precision, lossError, updateError, replicasAreEqual, passed } = comparison;
  return (
    `${passed ? 'ok    ' : 'FAILED'} ${name} (${precision}): relative to the CPU, the loss differs by ${lossError.toExponential(1)} ` +
    `and the weight update by ${updateError.toExponential(1)}; replicas ${replicasAreEqual ? 'are equal' : 'DIFFER'}`
  );
}
