import { distinctWarnings, warnOfUnknownOptions } from '@circlet/common/internal';
import { numElements } from '@circlet/common/values';
import { assertInputShape } from './input-size.ts';
import type {
  BufferSpec,
  FoldedSpec,
  ForwardContext,
  Initializer,
  Network,
  ParameterRole,
  ParameterSpec,
} from './network.ts';

/**
 * Registers a network's parameters and buffers in order, like `register_parameter` and `register_buffer`. It holds only
 * their descriptions. Each method that registers one returns its name, by which a forward pass finds the tensor.
 */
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
   * Declares a tensor that evaluation precomputes from others, such as a filter with its batch norm folded in.
   * @param replaced The names of the parameters and buffers that evaluation then no longer reads.
   */
  fold(folded: FoldedSpec, replaced: readonly string[]): string;
  /** Returns all tensors that evaluation reads: the folded ones, and the parameters and buffers that none replaces. */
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
      return [...folds, ...kept.map(({ name, shape }): FoldedSpec => ({ name, shape, value: (read) => read(name) }))];
    },
  };
}

/** Finishes a network after all its layers are declared. `forward` is called only with images of the right shape. */
export function networkOf(
  table: NetworkTable,
  info: Pick<Network, 'name' | 'inputShape' | 'embeddingDimension'>,
  forward: Network['forward'],
): Network {
  const warn = distinctWarnings();
  return {
    ...info,
    parameters: table.parameters,
    buffers: table.buffers,
    folded: table.folded(),
    forward(images_BHWC, context) {
      assertInputShape(info.name, info.inputShape, images_BHWC.shape);
      warnOfContext(context, warn);
      return forward(images_BHWC, context);
    },
  };
}

const CONTEXT_KEYS: Readonly<Record<keyof ForwardContext, true>> = {
  parameters: true,
  buffers: true,
  training: true,
  folded: true,
  batchNorm: true,
  frozenBuffers: true,
  dropoutSeed: true,
  recordStatistics: true,
};

function warnOfContext(context: ForwardContext, warn: (message: string) => void): void {
  warnOfUnknownOptions('forward', context, CONTEXT_KEYS, { warn });
  const modes = ['per-shard', 'synchronised', 'frozen'];
  if (context.batchNorm === undefined || modes.includes(context.batchNorm)) return;
  warn(
    `forward: the unknown batchNorm "${context.batchNorm}" is read as per-shard. The values are ${modes.join(', ')}.`,
  );
}

/** Returns a name such as `resnet50` or `iresnet18-width0.5`. */
export function networkName(family: string, widthMultiplier: number): string {
  return widthMultiplier === 1 ? family : `${family}-width${widthMultiplier}`;
}

/** Returns the number of values in all parameters, including the frozen ones. */
export function countParameters(parameters: readonly ParameterSpec[]): number {
  return parameters.reduce((sum, { shape }) => sum + numElements(shape), 0);
}
