import { resolve } from 'node:path';
import { type ProgressStream, WorkerUsageError } from '@circlet/common';
import { phaseProgress } from '@circlet/common/progress';
import { thresholdLines, unfitWarning } from '@circlet/common/threshold';
import { type ImageDataset, type ImageLoader, imageLoader, unusedLevelWarnings } from '@circlet/data';
import { type CopyCounts, distinctImages } from '@circlet/data/copies';
import { curvePoints, type ReRanking, type RocCurve } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import type { Trainer } from '@circlet/training';
import { shapeOf } from '@circlet/training/loader';
import { skippedImages } from '../embed/embed-images.ts';
import { type Embedded, embedItems, labelsOf } from '../embed/embed-items.ts';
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
import { assertCalibratable, saveThreshold } from './calibrate.ts';
import { type DataSelection, openEvaluationData, selectImages } from './evaluation-data.ts';
import type { HeldOutStatus } from './held-out-status.ts';
import { writeOutput } from './output-file.ts';
import { type DistractorOptions, distractorShareOf, kList, reRankingOf } from './protocol-flags.ts';
import { protocolOf } from './protocols.ts';
import { scoreLines } from './score-lines.ts';
import type { AnyScores, Printable, Protocol, Scoring } from './scoring.ts';

/** The options of `circlet evaluate`, and the receivers of its output. */
export interface EvaluateOptions extends DataSelection, DistractorOptions, PrecisionFlag {
  /** A model file, or the folder of a run. */
  readonly model: string;
  /** The default is the data that the model was trained on. */
  readonly data?: string | undefined;
  /** Adds the embedding of each image's mirror image. */
  readonly flip?: boolean;
  /** Further values of K for Recall@K and CMC@K. As text, they read `1,10,100`. */
  readonly ks?: readonly number[] | string | undefined;
  /** The parameters of k-reciprocal re-ranking. As text, they read `20,6,0.3`. */
  readonly reRank?: ReRanking | string | undefined;
  /** Computes CMC over galleries with one image of each person. */
  readonly singleShot?: boolean;
  /** Scores listed pairs by SphereFace's protocol, which appends the mirror image's embedding whatever `flip` is. */
  readonly sphereface?: boolean;
  /** The file that receives the points of the ROC and DET curves. */
  readonly curve?: string | undefined;
  /** Calibrates the similarity above which two images count as a match, and stores it in the model. */
  readonly saveThreshold?: boolean;
  /** Scores copies of images too. */
  readonly keepCopies?: boolean;
  /** Prints the result as JSON on the last line. */
  readonly json?: boolean;
  readonly threads?: number | undefined;
  readonly print: (line: string) => void;
  /** Shows the progress: as one line in a terminal, and as a line every ten seconds elsewhere. */
  readonly terminal: ProgressStream;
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

/** What is decided before the network is loaded. */
interface Plan {
  /** The part of the data that is evaluated. `notes` tell the user how it was chosen. */
  readonly dataset: ImageDataset;
  readonly notes: readonly string[];
  readonly scoring: Scoring;
  /** The indices of the images to embed, without copies. */
  readonly items: Int32Array;
  readonly copies: CopyCounts | null;
  readonly status: HeldOutStatus;
}

/** Shapes: N = embedded images, D = dimension. */
interface Measurement extends Embedded {
  readonly dimension: number;
  readonly scored: Printable<AnyScores>;
  /** The number of unreadable images that this process skipped. */
  readonly numSkipped: number;
}

/**
 * Evaluates a trained model by a protocol, which is a benchmark's rules of evaluation. It selects the held-out images,
 * drops duplicates (copies), embeds and scores the rest, prints the scores, and stores a threshold if asked to.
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
  const plan = await planEvaluation(fullDataset, source, model, protocol, options);

  const tensors = await readEmbeddingTensors(model.path);
  await using trainer = await loadModel(model, tensors, { directory, threads });
  const { resize, maxBroken } = recipe.data;
  // A face model first detects the faces. If the protocol embeds further images by itself, it needs those of all.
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
  const measurement = await embedAndScore({ ...plan, dataset: input }, { ...model, tensors, trainer }, loader, options);
  return await report(measurement, plan, fullDataset, model, options);
}

/** Chooses the images to embed, and rejects the flags that cannot work with them. */
async function planEvaluation(
  fullDataset: ImageDataset,
  source: string,
  model: FoundModel,
  protocol: Protocol,
  options: EvaluateOptions,
): Promise<Plan> {
  const { print, sphereface = false, includeTrained = false } = options;
  const { dataset, notes, statusOf, trainedImages } = await inPhase(
    options.terminal,
    'Looking for trained classes',
    (onProgress) => selectImages(fullDataset, source, model, options, onProgress),
  );
  const scoring = protocol(dataset);
  // `calibration` says how single images are paired: by a list or by 'labels'. A protocol without such pairs has none.
  const { items: listed, calibration } = scoring;
  const hasListedPairs = typeof calibration === 'object';
  if (sphereface && !hasListedPairs) {
    throw new WorkerUsageError('--sphereface needs listed pairs of images. Pass --pairs, or leave the flag out.');
  }
  const checkSaveThreshold = (status: HeldOutStatus): void => {
    if (options.saveThreshold !== true) return;
    const flip = mirroringOf(options) !== 'none';
    assertCalibratable(model.path, { flip, scoresSingleImages: calibration !== undefined, includeTrained, status });
  };
  let status = await statusOf(listed);
  checkSaveThreshold(status);
  // An unwritable file is reported now, before hours of embedding.
  if (options.curve !== undefined) writeCurve(options.curve, undefined);

  const seeksCopies = calibration === 'labels' && options.keepCopies !== true;
  const trained =
    seeksCopies && !includeTrained ? await inPhase(options.terminal, 'Looking for training images', trainedImages) : [];
  const distinct = seeksCopies
    ? await inPhase(options.terminal, 'Looking for copies', (onShare) =>
        distinctImages(dataset, { items: listed, trained, onShare }),
      )
    : null;
  if (distinct?.note != null) print(`${distinct.note}.`);
  // Copies of training images show that the classes were not held out after all.
  if (distinct?.hasTrainedImages === true && status.heldOut !== false) {
    status = { ...status, heldOut: false };
    checkSaveThreshold({ ...status, warning: 'the images are copies of training images' });
  }
  const items = listed.filter((item) => distinct?.leftOut.has(item) !== true);
  return { dataset, notes, scoring, items, copies: distinct?.copies ?? null, status };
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
  const scored = await inPhase(options.terminal, 'Comparing the embeddings', (onShare) =>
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
  return { embeddings_ND, items_N, dimension, scored, numSkipped: loader.skipped.length };
}

/** Prints the scores, and writes the curve and the threshold if they were asked for. */
async function report(
  { embeddings_ND, items_N, dimension, scored, numSkipped }: Measurement,
  { dataset, notes, scoring, items, copies, status }: Plan,
  fullDataset: ImageDataset,
  model: FoundModel,
  options: EvaluateOptions,
): Promise<Evaluation> {
  const { print } = options;
  // `numBrokenElsewhere` counts the unreadable images that other processes skipped in a distributed evaluation.
  const { curve, perClass: _perClass, numBrokenElsewhere = 0, ...scores } = scored;
  const embedding = EMBEDDING_CONVENTIONS[mirroringOf(options)];
  const copyRule = copies === null ? 'not looked for, and scored like other images' : 'left out';
  const scoresWithConventions = { ...scores, conventions: { ...scores.conventions, embedding, copies: copyRule } };
  if (options.curve !== undefined) writeCurve(options.curve, curve as RocCurve | undefined);
  const subject = {
    model: resolve(model.path),
    data: dataset.name,
    images: items_N.length,
    classes: new Set(labelsOf(dataset, items)).size,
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
  scoreLines({ ...scored, conventions: scoresWithConventions.conventions }).forEach((line) => print(line));

  const pairs = scoring.calibration === 'labels' ? undefined : scoring.calibration;
  const evaluated = { dataset, embeddings_ND, items_N, dimension, pairs, status };
  const savedThreshold = options.saveThreshold === true ? await saveThreshold(model.path, evaluated) : undefined;
  if (savedThreshold !== undefined) {
    [...thresholdLines(savedThreshold), `The threshold is stored in ${model.path}`].forEach((line) => print(line));
  }
  // A saved threshold has its own warnings.
  const warning = savedThreshold === undefined ? highErrorWarning(scored) : null;
  if (warning !== null) print(warning);
  const evaluation = { ...subject, ...scoresWithConventions, savedThreshold, ...(warning !== null && { warning }) };
  if (options.json === true) print(JSON.stringify(evaluation));
  return evaluation;
}

function highErrorWarning(scored: Printable<AnyScores>): string | null {
  if (!('equalErrorRate' in scored)) return null;
  const rate = scored.equalErrorRate as number;
  return unfitWarning({ falseAcceptRate: rate, falseRejectRate: rate });
}

/** Runs a task under a progress line. The task reports its finished fraction to `onShare`. */
async function inPhase<T>(
  terminal: ProgressStream,
  title: string,
  run: (onShare: (share: number) => void) => Promise<T>,
): Promise<T> {
  using progress = phaseProgress(terminal, title);
  return await run(progress.onShare);
}

/**
 * Writes the points of the ROC curve (false and true accepts) and the DET curve (false accepts and rejects) as CSV.
 * Without a curve, it writes only the header. @throws WorkerUsageError
 */
export function writeCurve(path: string, curve: RocCurve | undefined): void {
  const rows = curve === undefined ? [] : curvePoints(curve).map((point) => Object.values(point).join(','));
  writeOutput('--curve', path, ['threshold,falseAccept,trueAccept,falseReject', ...rows, ''].join('\n'));
}
