/**
 * The kinds by which a step's bytes are reported. A fused kernel is a reduction if it has one, and otherwise
 * elementwise if it does any arithmetic. `batch norm` is a library's kernel, which fuses nothing else.
 */
export const KERNEL_KINDS = ['products', 'batch norm', 'reductions', 'elementwise', 'casts and copies'] as const;

export type KernelKind = (typeof KERNEL_KINDS)[number];

/** The bytes of device memory that one kernel reads and writes, if it touches each of its operands and results once. */
export interface KernelBytes {
  readonly name: string;
  readonly kind: KernelKind;
  readonly bytes: number;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
