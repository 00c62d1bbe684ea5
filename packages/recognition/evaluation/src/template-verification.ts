import { equalErrorRate } from './curve-points.ts';
import { rowProduct } from './embeddings.ts';
import { EvaluationInputError } from './errors.ts';
import { rocAuc, type RocCurve, rocOfScores } from './roc.ts';
import { type FarRule, type TarAtFar, tarAtFar } from './tar-at-far.ts';
import { type TemplateEmbeddings, templateEmbeddings, type TemplateOptions } from './templates.ts';

// A template is a set of images of one person (subject), pooled into one embedding; a medium is one photo or video.

export interface TemplateVerificationOptions extends TemplateOptions {
  /** The template IDs of the pairs, as [first, second, first, second, …]. */
  readonly pairs: ArrayLike<number>;
  /** Truthy where both templates are of one subject. */
  readonly same: ArrayLike<number | boolean>;
  /** The false accept rates to report. Default: each power of ten from 1e-6 to 1e-1. */
  readonly fars?: readonly number[];
  /** How to read the true accept rate between two points of the ROC curve. Default: `nearest-corner`, as in IJB. */
  readonly rule?: FarRule;
}

export interface TemplateVerificationScores {
  readonly protocol: 'templates';
  readonly rocAuc: number;
  readonly equalErrorRate: number;
  /** The true accept rate (TAR) at each false accept rate (FAR). Genuine pairs show one person, impostor pairs two. */
  readonly tarAtFar: readonly TarAtFar[];
  readonly numTemplates: number;
  readonly numGenuine: number;
  readonly numImpostor: number;
  /** The number of templates whose pooled embedding is all zeros. */
  readonly numZeroTemplates: number;
  /** Sentences by topic that say how the metrics were computed. */
  readonly conventions: Readonly<Record<string, string>>;
  /** The full ROC curve. `curvePoints` thins it for plotting. */
  readonly curve: RocCurve;
}

/**
 * Computes 1:1 verification metrics for IJB-B and IJB-C from the cosine similarities of listed template pairs.
 *
 * @throws EvaluationInputError if a pair names an unknown template, or genuine or impostor pairs are missing
 * @example
 * const images = { embeddings, dimension, templates: [1, 2, 3, 3], media: [0, 1, 2, 3] };
 * evaluateTemplatePairs({ ...images, pairs: [1, 2, 1, 3], same: [true, false] }).rocAuc; // => 1
 */
export function evaluateTemplatePairs(options: TemplateVerificationOptions): TemplateVerificationScores {
  const { pairs, same, dimension, fars = [1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 1e-1], rule = 'nearest-corner' } = options;
  if (pairs.length !== 2 * same.length) {
    throw new EvaluationInputError(
      `every pair needs two templates and an answer: ${pairs.length} templates, ${same.length} answers`,
    );
  }
  const pooled = templateEmbeddings(options);
  const curve = rocOfScores(pairCosines(pooled, dimension, pairs), same);
  return {
    protocol: 'templates',
    rocAuc: rocAuc(curve),
    equalErrorRate: equalErrorRate(curve).rate,
    tarAtFar: fars.map((far) => tarAtFar(curve, far, rule)),
    numTemplates: pooled.templates.length, // This array holds the template IDs.
    numGenuine: curve.numGenuine,
    numImpostor: curve.numImpostor,
    numZeroTemplates: pooled.numZero,
    conventions: {
      // InsightFace's IJB results mark the use of norms as N0 or N1, and that of detector scores as D0 or D1.
      template: `sum over media of the mean over their images, ${options.keepNorms === false ? 'images of length 1 (N0)' : 'lengths kept (N1)'}, ${
        options.detectorScores === undefined ? 'no detector scores (D0)' : 'times detector scores (D1)'
      }`,
      similarity: 'cosine of templates; zero templates have similarity 0 to all',
      accept: 'score at least the threshold',
      tarAtFar: `rule ${rule}`,
    },
    curve,
  };
}

/** Returns the cosine similarity of each pair of templates, in double precision. */
function pairCosines(pooled: TemplateEmbeddings, dimension: number, pairs: ArrayLike<number>): Float64Array {
  const rows = { values: pooled.embeddings, dimension };
  const rowOf = new Map([...pooled.templates].map((id, row) => [id, row]));
  const row = (offset: number): number => {
    const found = rowOf.get(pairs[offset] ?? NaN);
    if (found !== undefined) return found;
    throw new EvaluationInputError(
      `pair ${Math.floor(offset / 2)} names template ${pairs[offset]}, which no image belongs to; list its images or leave the pair out`,
    );
  };
  return Float64Array.from({ length: pairs.length / 2 }, (_, pair) =>
    rowProduct(rows, row(2 * pair), row(2 * pair + 1)),
  );
}
