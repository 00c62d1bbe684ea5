import { numElements } from '@circlet/common/values';
import { mustFitInput } from './input-size.ts';
import {
  type BufferSpec,
  type FoldedSpec,
  type Initializer,
  type Network,
  type ParameterRole,
  type ParameterSpec,
  type TensorOf,
} from './network.ts';

/** Collects the parameters and running statistics of a network, in the order its layers are declared. */
export interface NetworkTable {
  readonly parameters: readonly ParameterSpec[];
  readonly buffers: readonly BufferSpec[];
  parameter(
    name: string,
    shape: readonly number[],
    role: ParameterRole,
    initializer: Initializer,
    options?: { readonly trainable?: boolean },
  ): string;
  buffer(name: string, shape: readonly number[], initial: BufferSpec['initial'], momentum?: number): string;
  /**
   * A tensor that evaluation uses in place of others.
   * @param replaced names of the parameters and buffers that evaluation does not need any more
   */
  fold(folded: FoldedSpec, replaced: readonly string[]): string;
  /** All that evaluation needs: what was folded, and the rest as it is. */
  folded(): FoldedSpec[];
}

export function networkTable(): NetworkTable {
  const parameters: ParameterSpec[] = [];
  const buffers: BufferSpec[] = [];
  const folds: FoldedSpec[] = [];
  const replacedNames = new Set<string>();
  return {
    parameters,
    buffers,
    parameter(name, shape, role, initializer, options = {}) {
      parameters.push({ name, shape, role, initializer, trainable: options.trainable ?? true });
      return name;
    },
    buffer(name, shape, initial, momentum) {
      buffers.push({ name, shape, initial, ...(momentum === undefined ? {} : { momentum }) });
      return name;
    },
    fold(folded, replaced) {
      folds.push(folded);
      replaced.forEach((name) => replacedNames.add(name));
      return folded.name;
    },
    folded() {
      const kept = [...parameters, ...buffers].filter(({ name }) => !replacedNames.has(name));
      return [
        ...folds,
        ...kept.map(({ name, shape }) => ({ name, shape, value: (tensorOf: TensorOf) => tensorOf(name) })),
      ];
    },
  };
}

/**
 * A network whose layers are all declared.
 * @param forward gets only images that fit the input
 */
export function networkOf(
  table: NetworkTable,
  facts: Pick<Network, 'name' | 'inputShape' | 'embeddingDimension'>,
  forward: Network['forward'],
): Network {
  return {
    ...facts,
    parameters: table.parameters,
    buffers: table.buffers,
    folded: table.folded(),
    forward(images_BHWC, context) {
      mustFitInput(facts.name, facts.inputShape, images_BHWC.shape);
      return forward(images_BHWC, context);
    },
  };
}

/** `resnet50`, `iresnet18-width0.5`. */
export function networkName(family: string, widthMultiplier: number): string {
  return widthMultiplier === 1 ? family : `${family}-width${widthMultiplier}`;
}

/** Values in all parameters of a network, the frozen ones included. */
export function countParameters(parameters: readonly ParameterSpec[]): number {
  return parameters.reduce((sum, { shape }) => sum + numElements(shape), 0);
}
