import type { DatasetPairs, ImageDataset } from '@circlet/data';
import type {
  DistractorScores,
  IdentificationScores,
  ListedPairsScores,
  ReIdentificationScores,
  RetrievalScores,
  TemplateVerificationScores,
  VerificationScores,
} from '@circlet/evaluation';
import type { Embedded } from '../embed/embed-items.ts';

/** The result for one part of MegaFace's distractors (images of other people). Only all parts together have metrics. */
export interface CountedPart {
  readonly protocol: 'megaface-part';
  readonly numProbes: number;
  /** The number of distractors in this part, without corrupt images. */
  readonly numDistractors: number;
  readonly conventions: Readonly<Record<string, string>>;
}

export interface ProtocolInput extends Embedded {
  readonly dimension: number;
  readonly dataset: ImageDataset;
  /** Embeds further images of the data set. */
  readonly embed: (items: Int32Array) => Promise<Embedded>;
  /** Identifies the model. Embeddings are comparable only if this is equal. */
  readonly model: string;
}

export type AnyScores =
  | RetrievalScores
  | VerificationScores
  | ReIdentificationScores
  | ListedPairsScores
  | DistractorScores
  | CountedPart
  | IdentificationScores
  | TemplateVerificationScores;

/** Scores that may have further fields. */
export type Printable<S> = S & Readonly<Record<string, unknown>>;

/** The images that a protocol needs embedded, and the function that scores them. */
export interface Scoring<S = AnyScores> {
  readonly items: Int32Array;
  /** The number of further images that `score` embeds itself. The default is 0. */
  readonly numFurther?: number;
  /** A threshold can be calibrated on the labels, or on listed pairs of rows of `items`. Without this, it cannot be. */
  readonly calibration?: 'labels' | DatasetPairs;
  /** Computes the metrics, perhaps with `curve` and `numBrokenElsewhere`, the corrupt images of other processes. */
  score(input: ProtocolInput): Promise<Printable<S>>;
}

/** A benchmark's rules of evaluation. It throws before anything is embedded if the data set lacks what it needs. */
export type Protocol<S = AnyScores> = (dataset: ImageDataset) => Scoring<S>;
