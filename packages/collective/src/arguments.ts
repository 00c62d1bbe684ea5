import { types } from 'node:util';
import { distinctWarnings, warnOfUnknownOptions } from '@circlet/common/internal';
import { CollectiveArgumentError } from './errors.ts';
import type { AllGatherOptions, AllReduceOptions, CollectiveOptions, TreeOptions } from './group.ts';
import { type Leaves, subtreesOf } from './tree/subtree.ts';

/** Returns the buffers of an op that adds, as a list. JavaScript callers can pass anything. */
export function floatBuffers(operation: string, buffers: unknown): readonly Float32Array[] {
  const isList = Array.isArray(buffers) && buffers.every((each) => typeof each === 'object');
  const list: readonly unknown[] = isList ? buffers : [buffers];
  for (const buffer of list) assertFloats(operation, buffer);
  return list as readonly Float32Array[];
}

export function assertFloats(operation: string, buffer: unknown): void {
  if (!types.isFloat32Array(buffer)) throw wrongArray(operation, 'a Float32Array', buffer);
}

/** Checks the buffer of an op that only copies. */
export function assertTypedArray(operation: string, buffer: unknown): void {
  if (!types.isTypedArray(buffer)) throw wrongArray(operation, 'a typed array', buffer);
}

/** Checks that an all-gather's `out` has the type of `local`, and room for the `total` elements of all ranks. */
export function assertOut(out: ArrayLike<number>, local: ArrayLike<number>, total: number): void {
  assertTypedArray('allGather', out);
  if (out.constructor.name === local.constructor.name && out.length === total) return;
  throw new CollectiveArgumentError(
    `allGather: expected out to be ${local.constructor.name}(${total}), got ${out.constructor.name}(${out.length})`,
  );
}

function wrongArray(operation: string, expected: string, buffer: unknown): CollectiveArgumentError {
  const type = typeof buffer === 'object' && buffer !== null ? buffer.constructor?.name : String(buffer);
  const conversion = type === 'Tensor' ? 'pass await tensor.data()' : 'convert it with Float32Array.from(values)';
  return new CollectiveArgumentError(`${operation}: expected ${expected}, got ${type}; ${conversion}`);
}

/** Lists the options of a type, to warn of others. It fails to compile if one is missing. */
export type Known<Options> = Readonly<Record<keyof Options, true>>;

export const OP_OPTIONS: Known<CollectiveOptions> = { name: true, lane: true, signal: true };
export const ALL_GATHER_OPTIONS: Known<AllGatherOptions<unknown>> = { ...OP_OPTIONS, out: true };
export const TREE_OPTIONS: Known<TreeOptions> = { ...OP_OPTIONS, leaves: true };
export const ALL_REDUCE_OPTIONS: Known<AllReduceOptions> = {
  ...OP_OPTIONS,
  operation: true,
  wire: true,
  bf16Pairs: true,
  acrossHosts: true,
};

const CHOICES = { operation: ['sum', 'mean', 'max'], wire: ['fp32', 'bf16'], lane: ['bulk', 'urgent'] } as const;

/** Returns the function that checks the options of a group's ops. It warns only once of each unknown option. */
export function optionChecker(): (operation: string, options: AllReduceOptions, known: object) => void {
  const settings = { warn: distinctWarnings(), synonyms: { op: 'operation', dtype: 'wire' } };
  return (operation, options, known) => {
    assertOptions(operation, options);
    warnOfUnknownOptions<object>(operation, options, known, settings);
  };
}

function assertOptions(operation: string, options: AllReduceOptions | undefined): void {
  if (typeof options !== 'object' || options === null) {
    throw new CollectiveArgumentError(
      `${operation}: expected options such as { name: 'gradients' } as the last argument`,
    );
  }
  for (const key of ['operation', 'wire', 'lane'] as const) {
    const value = options[key];
    if (value !== undefined && !(CHOICES[key] as readonly string[]).includes(value)) {
      throw new CollectiveArgumentError(
        `${operation}: expected ${key} to be one of ${CHOICES[key].join(', ')}, got ${value}`,
      );
    }
  }
}

/** Checks that `counts` has a non-negative integer for each rank, and that `counts[local.rank]` is `local.length`. */
export function assertCounts(
  operation: string,
  counts: readonly number[],
  size: number,
  local?: { readonly rank: number; readonly length: number },
): void {
  if (counts.length !== size || counts.some((count) => !Number.isInteger(count) || count < 0)) {
    throw new CollectiveArgumentError(
      `${operation}: expected ${size} counts of 0 or more, one per rank, got [${counts.join(', ')}]`,
    );
  }
  if (local !== undefined && counts[local.rank] !== local.length) {
    throw new CollectiveArgumentError(
      `${operation}: expected ${counts[local.rank]} elements on rank ${local.rank}, as counts says, got ${local.length}`,
    );
  }
}

export function assertCountsSumTo(operation: string, counts: readonly number[], length: number): void {
  if (counts.reduce((sum, count) => sum + count, 0) !== length) {
    throw new CollectiveArgumentError(
      `${operation}: expected counts that add up to the buffer's ${length} elements, got ${counts.join(' + ')}`,
    );
  }
}

export function assertRank(operation: string, role: string, rank: number, size: number): void {
  if (!Number.isInteger(rank) || rank < 0 || rank >= size) {
    throw new CollectiveArgumentError(`${operation}: expected a ${role} from 0 to ${size - 1}, got ${rank}`);
  }
}

/**
 * Checks the arguments of a tree all-reduce, which adds micro-batch gradients (the leaves) along a fixed binary tree.
 * Rank 0 must hold the first leaves, rank 1 the next ones, and so on, with at least one each and no gaps. This rank
 * must pass one partial sum for each of the largest subtrees that consist only of its own leaves.
 */
export function assertLeaves(
  operation: string,
  leaves: readonly Leaves[],
  size: number,
  local: { readonly rank: number; readonly numSums: number },
): void {
  let numLeaves = 0;
  let areContiguous = true;
  for (const { first, count } of leaves) {
    if (first !== numLeaves || !Number.isInteger(count) || count <= 0) areContiguous = false;
    numLeaves += count;
  }
  if (leaves.length !== size || !areContiguous) {
    const runs = leaves.map(({ first, count }) => `${first} to ${first + count - 1}`).join(', ');
    throw new CollectiveArgumentError(
      `${operation}: expected ${size} runs of one leaf or more, one per rank and end to end from 0, got [${runs}]`,
    );
  }
  const expected = subtreesOf(numLeaves, leaves.slice(local.rank, local.rank + 1)).length;
  if (local.numSums !== expected) {
    throw new CollectiveArgumentError(
      `${operation}: expected ${expected} sums on rank ${local.rank}, one of each subtree of its leaves, got ${local.numSums}`,
    );
  }
}
