import { WorkerUsageError } from '@circlet/common';
import type { ReRanking } from '@circlet/evaluation';

/** `1,10,100`. @throws WorkerUsageError */
export function kList(text: string | undefined): number[] | undefined {
  if (text === undefined) return undefined;
  const ks = text.split(',').map(Number);
  if (ks.every((k) => Number.isInteger(k) && k >= 1)) return ks;
  throw new WorkerUsageError(`--ks: expected integers of at least 1 such as 1,10,100,1000, got '${text}'`);
}

/** `20,6,0.3`: k1, k2 and λ. @throws WorkerUsageError */
export function reRankingOf(text: string | undefined): ReRanking | undefined {
  if (text === undefined) return undefined;
  const numbers = text.split(',').map(Number);
  const [k1 = NaN, k2 = NaN, lambda = NaN] = numbers;
  const isRight =
    numbers.length === 3 &&
    [k1, k2].every((k) => Number.isInteger(k) && k >= 1) &&
    k2 <= k1 + 1 &&
    lambda >= 0 &&
    lambda <= 1;
  if (isRight) return { k1, k2, lambda };
  throw new WorkerUsageError(
    `--re-rank: expected k1, k2 of at most k1 + 1, and λ from 0 to 1, such as 20,6,0.3, got '${text}'`,
  );
}

/** A part of MegaFace's distractors that this process counts, of several. */
export interface CountedShare {
  readonly kind: 'part';
  /** From 1. */
  readonly part: number;
  readonly numParts: number;
  /** Where its counts are written. */
  readonly counts: string;
}

/** What a process does that does not do all: count a part, or score what others have counted. */
export type DistractorShare = CountedShare | { readonly kind: 'merge'; readonly files: readonly string[] };

/** `--part=2/4 --counts=FILE` or `--merge=FILE,FILE`. @throws WorkerUsageError */
export function distractorShareOf(flags: {
  readonly part: string | undefined;
  readonly counts: string | undefined;
  readonly merge: string | undefined;
}): DistractorShare | undefined {
  const { part, counts, merge } = flags;
  if (merge !== undefined) {
    if (part === undefined && counts === undefined) return { kind: 'merge', files: merge.split(',') };
    throw new WorkerUsageError(
      '--merge evaluates the counts of all parts and cannot be combined with --part or --counts; leave those out',
    );
  }
  if (part === undefined && counts === undefined) return undefined;
  if (part === undefined || counts === undefined) {
    throw new WorkerUsageError(
      '--part and --counts go together: --part=2/4 --counts=FILE writes the counts of that part',
    );
  }
  const [, index = NaN, numParts = NaN] = (/^(\d{1,6})\/(\d{1,6})$/.exec(part) ?? []).map(Number);
  if (index >= 1 && index <= numParts) return { kind: 'part', part: index, numParts, counts };
  throw new WorkerUsageError(`--part: expected a part and how many there are, from 1/4 to 4/4, got '${part}'`);
}
