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

/** What is told of a part: its scores are those of all. */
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
  /** Embeds further images of it. */
  readonly embed: (items: Int32Array) => Promise<Embedded>;
  /** Tells what embeds: its embeddings can be compared with others of the same. */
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

/** Written as an object literal, so that its entries can be printed one by one. */
export type Printable<S> = S & Readonly<Record<string, unknown>>;

/** What is to be embedded of a data set, and how it is scored then. */
export interface Scoring<S = AnyScores> {
  readonly items: Int32Array;
  /** Images that `score` embeds besides. Default: 0. */
  readonly numFurther?: number;
  /** What a threshold for two images can be calibrated on: the labels, or listed pairs of rows of `items`. Absent: nothing. */
  readonly calibration?: 'labels' | DatasetPairs;
  /** Beside the scores there may be `curve`, and `numBrokenElsewhere`: images that other processes could not decode. */
  score(input: ProtocolInput): Promise<Printable<S>>;
}

/** Throws where the data set lacks what it needs, before anything is embedded. */
export type Protocol<S = AnyScores> = (dataset: ImageDataset) => Scoring<S>;
