import { assertOnePerEmbedding, unitEmbeddings } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';

// Shapes: N = images, D = dimensions, T = templates (sets of images of one person, which are compared as a whole).

export interface TemplateOptions {
  /** The embeddings [N, D] in row-major order. With flip augmentation, pass the sum for each image and its mirror image. */
  readonly embeddings: Float32Array;
  readonly dimension: number;
  /** The template of each image. Repeat an image that belongs to several templates. */
  readonly templates: ArrayLike<number>;
  /** The medium (source photo or video) of each image within its template. The frames of one video share it. */
  readonly media: ArrayLike<number>;
  /** The face detector's score of each image, which weights its embedding (IJB's setting D1). Default: none (D0). */
  readonly detectorScores?: ArrayLike<number>;
  /**
   * Keeps the embeddings' norms as a measure of image quality, like InsightFace's eval_ijbc.py (its setting N1). With
   * false they are normalized first, like in its ijb_evals.py (N0). Default: true.
   */
  readonly keepNorms?: boolean;
}

export interface TemplateEmbeddings {
  /** The embeddings [T, D]. Each row has unit length or is zero. */
  readonly embeddings: Float32Array;
  /** Shape [T]: the template of each row, ascending. */
  readonly templates: Int32Array;
  /** The number of templates whose embedding is all zeros, and so cannot be normalized. */
  readonly numZero: number;
}

/**
 * Pools images into one embedding per template, as in IJB-B and IJB-C. It averages the images of each medium, sums the media and
 * normalizes the sum, so a video counts as much as one photograph.
 *
 * @throws EvaluationInputError, EmbeddingNotFiniteError
 * @example
 * const pooled = templateEmbeddings({ embeddings, dimension, templates: [7, 7, 9, 9], media: [0, 0, 1, 2] });
 * pooled.templates; // => Int32Array.of(7, 9)
 */
export function templateEmbeddings(options: TemplateOptions): TemplateEmbeddings {
  const { dimension, templates, media, detectorScores, keepNorms = true } = options;
  const unit = unitEmbeddings(options.embeddings, dimension);
  assertOnePerEmbedding(templates, unit.count, 'templates');
  assertOnePerEmbedding(media, unit.count, 'media');
  if (detectorScores !== undefined) assertOnePerEmbedding(detectorScores, unit.count, 'detectorScores');
  const rows_ND = keepNorms ? options.embeddings : unit.values;
  const membersOf = imagesByMedium(templates, media);
  const ids = Int32Array.from(membersOf.keys()).sort();
  const sums_TD = new Float64Array(ids.length * dimension);
  ids.forEach((id, row) => {
    for (const images of (membersOf.get(id) as Map<number, number[]>).values()) {
      for (const image of images) {
        const weight = (detectorScores?.[image] ?? 1) / images.length;
        if (!Number.isFinite(weight)) {
          throw new EvaluationInputError(
            `the detector's score of image ${image} must be finite, got ${detectorScores?.[image]}`,
          );
        }
        for (let d = 0; d < dimension; d += 1) {
          const offset = row * dimension + d;
          sums_TD[offset] = (sums_TD[offset] as number) + weight * (rows_ND[image * dimension + d] as number);
        }
      }
    }
  });
  const { values, numZero } = unitEmbeddings(Float32Array.from(sums_TD), dimension, 'template');
  return { embeddings: values, templates: ids, numZero };
}

/** Groups the image indices by template and then by medium. */
function imagesByMedium(templates: ArrayLike<number>, media: ArrayLike<number>): Map<number, Map<number, number[]>> {
  const all = new Map<number, Map<number, number[]>>();
  for (let image = 0; image < templates.length; image += 1) {
    const [template, medium] = [templates[image] as number, media[image] as number];
    if (!Number.isInteger(template)) {
      throw new EvaluationInputError(`the template of image ${image} must be an integer, got ${template}`);
    }
    const byMedium = all.get(template) ?? new Map<number, number[]>();
    all.set(template, byMedium);
    const images = byMedium.get(medium);
    if (images === undefined) byMedium.set(medium, [image]);
    else images.push(image);
  }
  return all;
}
