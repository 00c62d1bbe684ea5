/** A node of the fixed binary tree in which micro-batch gradients (leaves) are summed. It spans begin … end − 1. */
export interface Subtree {
  readonly begin: number;
  readonly end: number;
}

/** The sum over a subtree's leaves. */
export interface SubtreeSum<T> {
  readonly subtree: Subtree;
  readonly sum: T;
}

/** The contiguous leaves that one rank holds, such as its micro-batches. */
export interface Leaves {
  readonly first: number;
  readonly count: number;
}

/**
 * Adds sums along the tree as far as possible. Only two siblings are ever added, so the order of additions depends only
 * on the number of leaves, and not on which rank holds them or when they arrive.
 *
 * @param sums - The sums of disjoint subtrees, in any order.
 * @param add - Adds a left and a right sibling.
 * @returns The remaining sums in leaf order. There is only one if all leaves were present.
 */
export function addUp<T>(
  numLeaves: number,
  sums: readonly SubtreeSum<T>[],
  add: (left: T, right: T) => T,
): SubtreeSum<T>[] {
  const addWithin = (parent: Subtree, contained: readonly SubtreeSum<T>[]): SubtreeSum<T>[] => {
    if (contained.length === 0 || coversExactly(contained, parent)) return [...contained];
    const [left, right] = halvesOf(parent);
    const leftSums = contained.filter(({ subtree }) => subtree.begin < left.end);
    const rightSums = contained.filter(({ subtree }) => subtree.begin >= left.end);
    const [inLeft, inRight] = [addWithin(left, leftSums), addWithin(right, rightSums)];
    if (!coversExactly(inLeft, left) || !coversExactly(inRight, right)) return [...inLeft, ...inRight];
    return [{ subtree: parent, sum: add(inLeft[0].sum, inRight[0].sum) }];
  };
  return addWithin({ begin: 0, end: numLeaves }, sums);
}

/** Returns, in order, the largest subtrees whose leaves all lie in the ranges `runs`, and so can be summed locally. */
export function subtreesOf(numLeaves: number, runs: readonly Leaves[]): Subtree[] {
  const leaves = runs.flatMap(({ first, count }) => Array.from({ length: count }, (_, index) => first + index));
  const sums = leaves.map((leaf) => ({ subtree: { begin: leaf, end: leaf + 1 }, sum: null }));
  return addUp(numLeaves, sums, () => null).map(({ subtree }) => subtree);
}

/** Splits a node of any size. The left child gets the largest power of two below the number of leaves. */
function halvesOf({ begin, end }: Subtree): readonly [Subtree, Subtree] {
  const middle = begin + 2 ** (31 - Math.clz32(end - begin - 1));
  return [
    { begin, end: middle },
    { begin: middle, end },
  ];
}

function coversExactly<T>(sums: readonly SubtreeSum<T>[], { begin, end }: Subtree): sums is readonly [SubtreeSum<T>] {
  return sums.length === 1 && sums[0]?.subtree.begin === begin && sums[0].subtree.end === end;
}
