import type { Fact } from '../run-facts.ts';

/** The data from which the Circle loss paper's figures are redrawn. NaN marks a missing value. */
export interface FigureFacts {
  /** The training setup as name and value pairs. It is empty if nothing was trained. */
  readonly facts: readonly Fact[];
  readonly gradients: GradientFacts;
  /** The held-out Recall@1 over the logit scale γ and over the margin m, for the runs that exist so far. */
  readonly robustness: readonly Sweep[];
  /** The mean positive (s_p) and negative (s_n) cosine over training, for class-level and pair-level losses. */
  readonly balance: readonly BalancePanel[];
  /** The names of the planned runs that are not trained yet. */
  readonly missing: readonly string[];
}

/** The gradients of several losses over the plane of (s_n, s_p), and at a few marked points. */
export interface GradientFacts {
  /** Each state is a named example point, with its s_p (`positive`) and s_n (`negative`). */
  readonly states: readonly { readonly name: string; readonly positive: number; readonly negative: number }[];
  readonly losses: readonly GradientLoss[];
}

interface GradientLoss {
  readonly name: string;
  /** The heat maps of ∂L/∂s_p and ∂L/∂s_n, each a flattened grid with one row for each s_p in ascending order. */
  readonly map: PairValues;
  readonly atStates: PairValues;
}

interface PairValues {
  readonly positive: readonly number[];
  readonly negative: readonly number[];
}

export interface Sweep {
  readonly parameter: 'gamma' | 'margin';
  /** The first line is Circle loss. */
  readonly lines: readonly SweepLine[];
  /** The baseline Recall@1 of raw pixels used as embeddings, or null if it is unknown. */
  readonly rawPixels: number | null;
}

export interface SweepLine {
  readonly name: string;
  readonly points: readonly { readonly value: number; readonly recallAt1: number }[];
}

export interface BalancePanel {
  /** Similarities are to the class weights (`class`) or between images (`pair`). */
  readonly level: 'class' | 'pair';
  readonly runs: readonly BalanceRun[];
}

export interface BalanceRun {
  readonly name: string;
  readonly isCircle: boolean;
  readonly step: readonly number[];
  readonly meanPositive: readonly number[];
  readonly meanNegative: readonly number[];
  readonly recallAt1: number;
  readonly mapAtR: number;
}
