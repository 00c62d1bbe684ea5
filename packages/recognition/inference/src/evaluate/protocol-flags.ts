import { WorkerUsageError } from '@circlet/common';
import type { ReRanking } from '@circlet/evaluation';

/** Parses `--ks`, the values of K for Recall@K, which may be text such as `1,10,100`. @throws WorkerUsageError */
export function kList(given: readonly number[] | string | undefined): number[] | undefined {
  if (given === undefined) return undefined;
  const ks = (typeof given === 'string' ? given.split(',') : [given].flat()).map(Number);
  if (ks.length > 0 && ks.every((k) => Number.isInteger(k) && k >= 1)) return ks;
  throw new WorkerUsageError(`--ks: expected integers of at least 1 such as 1,10,100,1000, got '${String(given)}'`);
}

/** Parses k1, k2 and λ of k-reciprocal re-ranking, which may be text such as `20,6,0.3`. @throws WorkerUsageError */
export function reRankingOf(given: ReRanking | string | undefined): ReRanking | undefined {
  if (given === undefined) return undefined;
  const values = typeof given === 'string' ? given.split(',') : [given.k1, given.k2, given.lambda];
  const [k1 = NaN, k2 = NaN, lambda = NaN] = values.map(Number);
  const areIntegers = [k1, k2].every((k) => Number.isInteger(k) && k >= 1);
  if (values.length === 3 && areIntegers && k2 <= k1 + 1 && lambda >= 0 && lambda <= 1) return { k1, k2, lambda };
  throw new WorkerUsageError(
    `--re-rank: expected k1, k2 of at most k1 + 1, and λ from 0 to 1, such as 20,6,0.3, got '${values.join()}'`,
  );
}

/** The part of MegaFace's distractors that this process compares with queries. */
export interface CountedPartOptions {
  readonly kind: 'part';
  /** The part's number, from 1. */
  readonly part: number;
  readonly numParts: number;
  /** The file that receives the counts of how many of these distractors outrank each true match. */
  readonly counts: string;
}

/** One process's job in a distributed MegaFace evaluation: to count a part, or to score the counts of all parts. */
export type DistractorShare = CountedPartOptions | { readonly kind: 'merge'; readonly files: readonly string[] };

/** The options that spread MegaFace's distractors over several processes. */
export interface DistractorOptions {
  /** The part that this process counts, from 1, and the number of parts. As text, they read `2/4`. */
  readonly part?: readonly [part: number, numParts: number] | string | undefined;
  /** The file that receives the counts of that part. */
  readonly counts?: string | undefined;
  /** The files with the counts of all parts. As text, they read `a,b`. */
  readonly merge?: readonly string[] | string | undefined;
}

/** Parses --part, --counts and --merge. Returns undefined if one process does everything. @throws WorkerUsageError */
export function distractorShareOf({ part, counts, merge }: DistractorOptions): DistractorShare | undefined {
  if (merge !== undefined) {
    if (part === undefined && counts === undefined)
      return { kind: 'merge', files: typeof merge === 'string' ? merge.split(',') : merge };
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
  const [index = NaN, numParts = NaN] =
    typeof part === 'string' ? (/^(\d{1,6})\/(\d{1,6})$/.exec(part) ?? []).slice(1).map(Number) : part;
  if (index >= 1 && index <= numParts) return { kind: 'part', part: index, numParts, counts };
  throw new WorkerUsageError(`--part: expected a part and how many there are, from 1/4 to 4/4, got '${String(part)}'`);
}
