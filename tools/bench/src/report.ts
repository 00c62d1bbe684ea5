import { median } from '@circlet/common';

export { median };

/** One turn of Circlet and of the peer, which is usually PyTorch. The peer's time is missing if it does not run. */
export interface Pair {
  readonly seconds: number;
  readonly peerSeconds: number | null;
}

export interface Summary {
  /** The times are medians over the turns. */
  readonly secondsPerStep: number;
  readonly peerSecondsPerStep: number | null;
  /** The peer's time divided by Circlet's in each turn. Above 1, Circlet is faster. */
  readonly ratios: readonly number[];
  readonly geomean: number | null;
}

/** Summarizes at least one turn. */
export function summarise(pairs: readonly Pair[]): Summary {
  const peers = pairs.flatMap(({ peerSeconds }) => (peerSeconds === null ? [] : [peerSeconds]));
  const ratios = pairs.flatMap(({ seconds, peerSeconds }) => (peerSeconds === null ? [] : [peerSeconds / seconds]));
  return {
    secondsPerStep: median(pairs.map(({ seconds }) => seconds)),
    peerSecondsPerStep: peers.length === 0 ? null : median(peers),
    ratios,
    geomean: geometricMean(ratios),
  };
}

/** Circlet's time beside the peer's, as one cell of a table. */
export interface BesidePeer {
  /** The times are medians over the turns. */
  readonly seconds: number;
  readonly peerSeconds: number | null;
  /** The median over the turns of the peer's time divided by Circlet's. */
  readonly ratio: number | null;
}

/** Summarizes a cell. `peerSeconds` has the same turns as `seconds`, or is empty. */
export function besidePeer(seconds: readonly number[], peerSeconds: readonly number[]): BesidePeer {
  const hasPeer = peerSeconds.length > 0;
  return {
    seconds: median(seconds),
    peerSeconds: hasPeer ? median(peerSeconds) : null,
    ratio: hasPeer ? median(peerSeconds.map((peer, pair) => peer / (seconds[pair] as number))) : null,
  };
}

/** Returns the geometric mean, or null for no ratios. */
export function geometricMean(ratios: readonly number[]): number | null {
  if (ratios.length === 0) return null;
  return Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length);
}

/** Formats a table row with a name and its numbers. */
export function row(name: string | number, numbers: readonly (number | null)[]): string {
  return `${String(name).padEnd(16)}${columns(numbers)}`;
}

/** Formats numbers in columns of ten characters, with a dash for a missing one. */
export function columns(numbers: readonly (number | null)[], digits: number = 3): string {
  return numbers.map((value) => (value === null ? '–' : value.toFixed(digits)).padStart(10)).join('');
}
