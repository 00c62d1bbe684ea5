import type { Codec } from '../codec.ts';
import type { RingContext } from '../frames.ts';
import type { TensorList } from '../tensor-list.ts';

/** The all-reduce algorithms. Each gives all ranks the same bits, but two of them may differ in a sum's last bit. */
export const ALGORITHMS: readonly ['ring', 'halving-doubling', 'two-level'] = ['ring', 'halving-doubling', 'two-level'];
export type Algorithm = (typeof ALGORITHMS)[number];

/** Replaces the tensors `parts` by `factor` times their sum over all ranks. `codec` and `factor` must match on all. */
export type AllReduce = (
  context: RingContext,
  parts: TensorList,
  how: { readonly codec: Codec; readonly factor: number },
) => Promise<void>;
