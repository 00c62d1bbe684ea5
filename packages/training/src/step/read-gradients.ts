import type { DeviceTensor } from '@circlet/tensorflow';
import type { ParameterGroup } from '../optimizer/parameter-groups.ts';
import { numValues } from '../plan/model.ts';
import type { PendingStep } from '../trainer.ts';
import { gradientName } from './gradient-programs.ts';

export interface PendingGradients extends PendingStep {
  /** The gradients and the step's other results that stay on the device. */
  readonly tensors: Record<string, DeviceTensor>;
  /** The gradient norm without the class weights. */
  readonly backboneNorm: number;
  /** Each group that the step trains has one gradient among the tensors. */
  readonly groups: readonly ParameterGroup[];
}

/** Yields each parameter's all-reduced gradient before clipping. It copies one group at a time to the host. */
export async function* readGradients(pending: PendingStep): AsyncGenerator<[name: string, values: Float32Array]> {
  const { tensors, groups } = pending as PendingGradients;
  for (const group of groups) {
    const values = (await tensors[gradientName(group.name)]?.read()) as Float32Array | undefined;
    if (values === undefined) continue;
    let end = 0;
    for (const parameter of group.parameters)
      yield [parameter.name, values.subarray(end, (end += numValues([parameter])))];
  }
}
