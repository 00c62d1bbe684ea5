// `@circlet/inference` computes these results, and `@circlet/report` draws them.

/** A model's results on held-out images, for the report's plots. Class names are untrusted text. */
export interface ModelSummary {
  readonly images: number;
  /** The size of the whole held-out set: the results cover a sample of `images` out of `ofImages`. */
  readonly ofImages: number;
  /** This is true if the disk has withheld some of them, so that the next report computes the results again. */
  readonly lacksImages?: boolean | undefined;
  /** The image files that could still not be read at the end. No report tries again until one of them is back. */
  readonly unreadFiles?: readonly string[] | undefined;
  readonly classes: number;
  readonly scores: PairScores;
  /** The results of the same network before training, or null if they are unknown. */
  readonly untrained: PairScores | null;
  /** The results of the raw-pixel baseline, or null if they are unknown. */
  readonly rawPixels: PairScores | null;
  readonly map: ImageMap;
  readonly gallery: Gallery | null;
}

/** Verification and retrieval metrics, from the cosine similarities of pairs of images. */
export interface PairScores {
  readonly rocAuc: number;
  readonly equalErrorRate: number;
  /** The ROC curve, from the strictest threshold on. */
  readonly roc: { readonly falseAccept: readonly number[]; readonly trueAccept: readonly number[] };
  /** The true accept rate at each false accept rate, which is `resolvable` if there are enough negative pairs. */
  readonly tarAtFar: readonly { readonly far: number; readonly tar: number; readonly resolvable: boolean }[];
  /** The fraction of queries with a match in the top 1, 2, 3 and so on. */
  readonly cmc: readonly number[];
  /** Normalized histograms of the pairs' cosine similarities, over equal bins from −1 to 1. */
  readonly bins: { readonly positive: readonly number[]; readonly negative: readonly number[] };
  readonly numPositive: number;
  readonly numNegative: number;
  /** Sentences that say how the metrics were computed. */
  readonly conventions: readonly string[];
}

/** A sprite sheet: square thumbnails in one JPEG, in row-major order. */
export interface Sheet {
  /** The JPEG file in base64. */
  readonly jpeg: string;
  /** The side of a thumbnail, in pixels. */
  readonly tile: number;
  readonly columns: number;
  /** The images' width divided by their height. The rest of a square thumbnail is padding. */
  readonly aspect?: number | undefined;
}

/**
 * A scatter plot of some images' embeddings, projected to 2-D. `shares` is the variance that each PCA axis explains.
 */
export interface ImageMap {
  /** The class name of each plotted image. */
  readonly classes: readonly string[];
  readonly sheet: Sheet;
  readonly pca: Places & { readonly shares: readonly number[] };
  readonly umap: Places;
}

/** The 2-D coordinates of each plotted image. */
export interface Places {
  readonly x: readonly number[];
  readonly y: readonly number[];
}

/** The best and the worst retrieval queries, each with its nearest neighbors. `isRight` marks those of its class. */
export interface Gallery {
  /** The sheet has a row for each query and its neighbors, with the best queries first. */
  readonly sheet: Sheet;
  readonly best: readonly GalleryRow[];
  readonly worst: readonly GalleryRow[];
}

export interface GalleryRow {
  readonly name: string;
  /** The cosine of the nearest match minus that of the nearest non-match. */
  readonly margin: number;
  readonly neighbours: readonly { readonly name: string; readonly isRight: boolean; readonly cosine: number }[];
}
