import { resolve } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import { assertWritable, writeOutput } from '@circlet/common/internal';
import { thresholdLines, unfitWarning } from '@circlet/common/threshold';
import { type ImageDataset, type ImageLoader, imageLoader, unusedLevelWarnings } from '@circlet/data';
import type { CopyCounts } from '@circlet/data/copies';
import { curvePoints, type ReRanking, type RocCurve } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import type { Trainer } from '@circlet/training';
import { shapeOf } from '@circlet/training/loader';
import { skippedImages } from '../embed/embed-images.ts';
import { type Embedded, embedItems } from '../embed/embed-items.ts';
import { withMirrorImages } from '../embed/mirror-images.ts';
import { type EmbedProgress, progressLine } from '../embed/progress-line.ts';
import { asModelInput } from '../faces.ts';
import {
  type EmbeddingTensors,
  findModel,
  type FoundModel,
  hashWithoutPlugin,
  loadModel,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from '../open-model.ts';
import { saveThreshold } from './calibrate.ts';
import { openEvaluationData } from './evaluation-data.ts';
import { inPhase, type Plan, planEvaluation, type PlanOptions, withoutCopies } from './evaluation-plan.ts';
import { matchRules } from './match-rules.ts';
import { type DistractorOptions, distractorShareOf, kList, reRankingOf } from './protocol-flags.ts';
import { protocolOf } from './protocols.ts';
import { scoreLines } from './score-lines.ts';
import type { AnyScores, Printable } from './scoring.ts';

/** The options of `circlet evaluate`, and the receivers of its output. */
export interface EvaluateOptions extends PlanOptions, DistractorOptions, PrecisionFlag {
  /** A model file, or the folder of a run. */
  readonly model: string;
  /** The default is the data that the model was trained on. */
  readonly data?: string | undefined;
  /** Further values of K for Recall@K and CMC@K. As text, they read `1,10,100`. */
  readonly ks?: readonly number[] | string | undefined;
  /** The parameters of k-reciprocal re-ranking. As text, they read `20,6,0.3`. */
  readonly reRank?: ReRanking | string | undefined;
  /** Computes CMC over galleries with one image of each person. */
  readonly singleShot?: boolean;
  /** The file that receives the points of the ROC and DET curves. */
  readonly curve?: string | undefined;
  /** Prints the result as JSON on the last line. */
  readonly json?: boolean;
  readonly threads?: number | undefined;
  readonly onProgress: (progress: EmbedProgress) => void;
}

/** The object that `circlet evaluate --json` prints. Its metrics depend on the protocol. */
export interface Evaluation {
  readonly protocol: string;
  readonly images: number;
  readonly classes: number;
  /** Whether the model was trained on none of these classes. It is null if that is unknown. */
  readonly heldOut: boolean | null;
  readonly trainedClasses: number;
  /** The number of unreadable images that were skipped. */
  readonly skipped: number;
  /** The numbers of copies among the images. It is null where they are scored, as in published benchmarks. */
  readonly copies: CopyCounts | null;
  readonly [metric: string]: unknown;
}

const EMBEDDING_CONVENTIONS = {
  none: 'of the image alone',
  add: 'of the image plus that of its mirror image',
  append: 'of the image followed by that of its mirror image',
} as const;

/** Shapes: N = embedded images, D = dimension. */
interface Measurement extends Embedded {
  readonly dimension: number;
  /** The metrics, with footnotes on how they were computed. */
  readonly result: Printable<AnyScores>;
  /** The number of unreadable images that this process skipped. */
  readonly numSkipped: number;
}

/**
 * Evaluates a trained model by a protocol, which is a benchmark's rules of evaluation. It selects the held-out images,
 * drops duplicates, embeds and scores the rest, prints the scores, and stores a threshold if asked to.
 * @throws WorkerUsageError, and the errors of the data, the model and the protocol
 */
export async function evaluateModel(options: EvaluateOptions): Promise<Evaluation> {
  const { print, threads, singleShot = false } = options;
  const [ks, reRanking] = [kList(options.ks), reRankingOf(options.reRank)];
  const model = findModel(options.model, options);
  model.caveats.forEach((caveat) => print(caveat));
  const { recipe } = model;
  const source = options.data ?? recipe.data.source ?? '';
  const protocol = protocolOf({
    protocol: options.protocol,
    pairs: options.pairs,
    ks,
    reRanking,
    singleShot,
    curve: options.curve,
    share: distractorShareOf(options),
    data: source,
  });
  const { directory } = locateTensorflow();
  await using fullDataset = await openEvaluationData(source, recipe, options);
  const planWithCopies = await planEvaluation(fullDataset, source, model, protocol, options);
  // An unwritable file is reported before hours of embedding.
  if (options.curve !== undefined) assertWritable('--curve', options.curve, [source, options.pairs], WorkerUsageError);
  const plan = await withoutCopies(planWithCopies, model, options);

  const tensors = await readEmbeddingTensors(model);
  await using trainer = await loadModel(model, tensors, { directory, threads });
  const { resize, maxBroken } = recipe.data;
  // A face model first detects the faces. It searches all images if scoring embeds more, such as distractors.
  const { numEmbeddedLater = 0 } = plan.scoring;
  const faceSearch = { items: numEmbeddedLater === 0 ? plan.items : undefined, print, stream: options.terminal };
  const input = await asModelInput(plan.dataset, { ...faceSearch, recipe, detector: trainer.detector });
  await using loader = imageLoader(input, {
    shape: shapeOf(recipe),
    seed: recipe.seed,
    resize,
    prefetch: 0,
    maxBroken,
  });
  const measurement = await embedAndScore(
    { ...plan, dataset: { ...input, copyOf: plan.dataset.copyOf } },
    { ...model, tensors, trainer },
    loader,
    options,
  );
  return await report(measurement, plan, fullDataset, model, options);
}

function mirroringOf({ sphereface = false, flip = false }: EvaluateOptions): keyof typeof EMBEDDING_CONVENTIONS {
  if (sphereface) return 'append';
  return flip ? 'add' : 'none';
}

/** The protocol's `score` may call `embed` for further images, and one progress line covers all calls. */
async function embedAndScore(
  { dataset, items, scoring }: Plan,
  { recipe, tensors, trainer }: FoundModel & { readonly tensors: EmbeddingTensors; readonly trainer: Trainer },
  loader: ImageLoader,
  options: EvaluateOptions,
): Promise<Measurement> {
  const { flip = false, sphereface = false } = options;
  const { numEmbeddedLater = 0, score } = scoring;
  const mirroring = mirroringOf(options);
  const network = mirroring === 'none' ? trainer : withMirrorImages(trainer, shapeOf(recipe), mirroring);
  const dimension = recipe.model.embeddingDimension * (mirroring === 'append' ? 2 : 1);
  const numImages = items.length + numEmbeddedLater;
  const progress = progressLine(options.terminal);
  let numEmbedded = 0;
  const embed = async (wanted: Int32Array): Promise<Embedded> => {
    const onShare = (fractionDone: number): void => {
      const numDone = numEmbedded + Math.round(fractionDone * wanted.length);
      const done = { numDone, numImages, numBefore: 0, numBroken: loader.skipped.length };
      options.onProgress(done);
      progress.update(done);
    };
    const embedded = await embedItems(
      network,
      (part) => loader.load({ items: part, augment: null }),
      wanted,
      dimension,
      { onShare },
    );
    numEmbedded += wanted.length;
    if (numEmbedded === numImages) progress.end();
    return embedded;
  };
  const { embeddings_ND, items_N } = await embed(items);
  const flipSuffix = flip ? ' with mirror images' : '';
  const result = await inPhase(options.terminal, 'Comparing the embeddings', (onShare) =>
    score({
      ...{ embeddings_ND, items_N, dimension, dataset, sphereface, embed, onShare },
      // These hashes identify the model. They are getters because hashing takes a second, and few protocols need it.
      get model() {
        return modelHash(recipe, tensors) + flipSuffix;
      },
      get legacyModelHash() {
        return hashWithoutPlugin(recipe, tensors) + flipSuffix;
      },
    }),
  );
  return { embeddings_ND, items_N, dimension, result, numSkipped: loader.skipped.length };
}

/** Prints the scores, and writes the curve and the threshold if they were asked for. */
async function report(
  { embeddings_ND, items_N, dimension, result, numSkipped }: Measurement,
  { dataset, notes, scoring, items, copies, status }: Plan,
  fullDataset: ImageDataset,
  model: FoundModel,
  options: EvaluateOptions,
): Promise<Evaluation> {
  const { print } = options;
  const { curve, perClass: _perClass, cmcCurve: _cmcCurve, numBrokenElsewhere = 0, ...scores } = result;
  const embedding = EMBEDDING_CONVENTIONS[mirroringOf(options)];
  let copyRule = dataset.copyOf === undefined ? 'left out' : 'kept, because the queries and the gallery are given';
  if (copies === null) copyRule = 'not looked for, and scored like other images';
  const scoresWithConventions = { ...scores, conventions: { ...scores.conventions, embedding, copies: copyRule } };
  if (options.curve !== undefined) await writeCurve(options.curve, curve as RocCurve | undefined);
  const subject = {
    model: resolve(model.source),
    data: dataset.name,
    images: items_N.length,
    classes: matchRules(dataset, items).classes.size,
    heldOut: status.heldOut,
    trainedClasses: status.trainedClasses,
    skipped: numSkipped + (numBrokenElsewhere as number),
    copies,
  };

  const classesText = status.heldOut === true && status.isOwnData ? 'held-out classes' : 'classes';
  print(`${subject.images} images of ${subject.classes} ${classesText} in ${fullDataset.name}`);
  notes.forEach((note) => print(note));
  if (status.warning !== null) print(status.warning);
  const caveats = [...fullDataset.caveats, ...unusedLevelWarnings(fullDataset, options.labels.classLevel)];
  caveats.forEach((caveat) => print(caveat));
  if (subject.skipped > 0) print(`${subject.skipped} ${skippedImages(model.recipe)} were skipped`);
  scoreLines({ ...result, conventions: scoresWithConventions.conventions }).forEach((line) => print(line));

  // The threshold is calibrated on the benchmark's list of pairs, or else on pairs that are formed by label.
  const pairs = scoring.calibration === 'labels' ? undefined : scoring.calibration;
  const evaluated = { dataset, embeddings_ND, items_N, dimension, pairs, status };
  const savedThreshold = options.saveThreshold === true ? await saveThreshold(model.path, evaluated) : undefined;
  if (savedThreshold !== undefined) {
    [...thresholdLines(savedThreshold), `The threshold is stored in ${model.path}`].forEach((line) => print(line));
  }
  // A saved threshold has its own warnings.
  const warning = savedThreshold === undefined ? highErrorWarning(result) : null;
  if (warning !== null) print(warning);
  const evaluation = { ...subject, ...scoresWithConventions, savedThreshold, ...(warning !== null && { warning }) };
  if (options.json === true) print(JSON.stringify(evaluation));
  return evaluation;
}

function highErrorWarning(result: Printable<AnyScores>): string | null {
  if (!('equalErrorRate' in result)) return null;
  const rate = result.equalErrorRate as number;
  return unfitWarning({ falseAcceptRate: rate, falseRejectRate: rate });
}

/**
 * Writes the points of the ROC curve (false and true accepts) and the DET curve (false accepts and rejects) as CSV.
 * Without a curve, it writes only the header. @throws WorkerUsageError
 */
export function writeCurve(path: string, curve: RocCurve | undefined): Promise<void> {
  const rows = curve === undefined ? [] : curvePoints(curve).map((point) => Object.values(point).join(','));
  return writeOutput(path, ['threshold,falseAccept,trueAccept,falseReject', ...rows, ''].join('\n'), WorkerUsageError);
}
