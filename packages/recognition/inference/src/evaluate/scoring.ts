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

/** The result of one process's share of MegaFace's distractors. Metrics need all shares. */
export interface CountedPart {
  readonly protocol: 'megaface-part';
  readonly numProbes: number;
  /** The number of distractors in this part, without corrupt images. */
  readonly numDistractors: number;
  /** Notes, by name, on how the scores are computed. */
  readonly conventions: Readonly<Record<string, string>>;
}

/** The embeddings of the images that a protocol asked for, with what else it needs to score them. */
export interface ProtocolInput extends Embedded {
  readonly dimension: number;
  readonly dataset: ImageDataset;
  /** Whether listed pairs are scored by SphereFace's protocol. */
  readonly sphereface?: boolean;
  /** Embeds further images of the data set. */
  readonly embed: (items: Int32Array) => Promise<Embedded>;
  /** Receives the fraction of the comparisons that are done. */
  readonly onShare?: (share: number) => void;
  /** The model's hash. Embeddings are comparable only if this is equal. */
  readonly model: string;
  /** The model's hash as older files hold it, which does not cover a plugin's source code. The default is `model`. */
  readonly legacyModelHash?: string;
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

/** Scores with any further fields, which the printed result may show. */
export type Printable<S> = S & Readonly<Record<string, unknown>>;

/** The images that a protocol needs embedded, and the function that scores them. */
export interface Scoring<S = AnyScores> {
  /** The indices of the images in the data set. */
  readonly items: Int32Array;
  /** The number of further images that `score` embeds itself. The default is 0. */
  readonly numEmbeddedLater?: number;
  /** The pairs for calibrating a similarity threshold: `labels` forms them by class, or a list names images of the data set. */
  readonly calibration?: 'labels' | DatasetPairs;
  /** Computes the metrics. It may add a ROC `curve`, and `numBrokenElsewhere`. */
  score(input: ProtocolInput): Promise<Printable<S>>;
}

/** A benchmark's rules of evaluation. It throws before anything is embedded if the data set lacks what it needs. */
export type Protocol<S = AnyScores> = (dataset: ImageDataset) => Scoring<S>;
