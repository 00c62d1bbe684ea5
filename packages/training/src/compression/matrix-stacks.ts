import { numValues } from '../plan/model.ts';

/** Gradients that have one shape when reshaped to matrices. PowerSGD compresses them in one batched matrix product. */
export interface MatrixStack {
  /** The names of the parameters. */
  readonly names: readonly string[];
  /** The product of all axes but the last: kernel height × width × input channels of a convolution. */
  readonly rows: number;
  /** The last axis: the output channels of a convolution or a linear layer. */
  readonly columns: number;
}

/** A matrix is compressed if its two factors are more than this many times smaller, like PyTorch's `min_compression_rate`. */
const MIN_COMPRESSION_RATE = 2;

/** Groups by shape the gradients that are worth a low-rank approximation of rank `rank`. Vectors never are. */
export function matrixStacks(
  gradients: readonly { readonly name: string; readonly shape: readonly number[] }[],
  rank: number,
): MatrixStack[] {
  const stacks = new Map<string, MatrixStack>();
  for (const gradient of gradients) {
    const columns = gradient.shape.at(-1) ?? 1;
    const rows = numValues([gradient]) / columns;
    if ((rows + columns) * rank * MIN_COMPRESSION_RATE >= rows * columns) continue;
    const key = `${rows}x${columns}`;
    stacks.set(key, { names: [...(stacks.get(key)?.names ?? []), gradient.name], rows, columns });
  }
  return [...stacks.values()];
}
