import { resolve } from 'node:path';
import { type ProgressStream, WorkerUsageError } from '@circlet/common';
import { phaseProgress } from '@circlet/common/progress';
import { thresholdLines, unfitWarning } from '@circlet/common/threshold';
import { imageLoader, unusedLevelWarnings } from '@circlet/data';
import { type CopyCounts, distinctImages } from '@circlet/data/copies';
import { curvePoints, type ReRanking, type RocCurve } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import { shapeOf } from '@circlet/training/loader';
import { skippedImages } from '../embed/embed-images.ts';
import { type Embedded, embedItems, labelsOf } from '../embed/embed-items.ts';
import { withMirrorImages } from '../embed/mirror-images.ts';
import { type EmbedProgress, progressLine } from '../embed/progress-line.ts';
import { asModelInput } from '../faces.ts';
import {
  findModel,
  hashWithoutPlugin,
  loadModel,
  modelHash,
  type PrecisionFlag,
  readEmbeddingTensors,
} from '../open-model.ts';
import { assertCalibratable, saveThreshold } from './calibrate.ts';
import { type DataSelection, openEvaluationData, selectImages } from './evaluation-data.ts';
import { writeOutput } from './output-file.ts';
import { type DistractorOptions, distractorShareOf, kList, reRankingOf } from './protocol-flags.ts';
import { protocolOf } from './protocols.ts';
import { scoreLines } from './score-lines.ts';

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

/**
 * Evaluates a trained model by a protocol, which is a benchmark's rules of evaluation. It selects the held-out images,
 * drops duplicates (copies), embeds and scores the rest, prints the scores, and stores a threshold if asked to.
 * @throws WorkerUsageError, and the errors of the data, the model and the protocol
 */
export async function evaluateModel(options: EvaluateOptions): Promise<Evaluation> {
  const { print, threads, flip = false, singleShot = false, sphereface = false, includeTrained = false } = options;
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
  const { dataset, notes, statusOf, trainedImages } = await inPhase(
    options.terminal,
    'Looking for trained classes',
    (onProgress) => selectImages(fullDataset, source, model, options, onProgress),
  );
  // The protocol lists the images to embed first, and `score` may embed more. `calibration` has the pairs that a
  // threshold can be calibrated on: a list, or 'labels' to pair images by class. Shapes: N = images, D = dimension.
  const { items: listed, numEmbeddedLater = 0, calibration, score } = protocol(dataset);
  const hasListedPairs = typeof calibration === 'object';
  if (sphereface && !hasListedPairs) {
    throw new WorkerUsageError('--sphereface needs listed pairs of images. Pass --pairs, or leave the flag out.');
  }
  const status = await statusOf(listed);
  const calibrates = options.saveThreshold === true;
  const flipMirroring = flip ? 'add' : 'none';
  const mirroring = sphereface ? 'append' : flipMirroring;
  const calibrationFlags = {
    flip: mirroring !== 'none',
    scoresSingleImages: calibration !== undefined,
    includeTrained,
  };
  if (calibrates) assertCalibratable(model.path, { ...calibrationFlags, status });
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
  const copies = distinct?.copies ?? null;
  // Copies of training images show that the classes were not held out after all.
  const heldOut = distinct?.hasTrainedImages === true ? false : status.heldOut;
  if (calibrates && heldOut !== status.heldOut) {
    const warning = 'the images are copies of training images';
    assertCalibratable(model.path, { ...calibrationFlags, status: { ...status, heldOut, warning } });
  }
  const items = listed.filter((item) => distinct?.leftOut.has(item) !== true);
  const tensors = await readEmbeddingTensors(model.path);
  await using trainer = await loadModel(model, tensors, { directory, threads });
  const shape = shapeOf(recipe);
  const { resize, maxBroken } = recipe.data;
  // A face model first detects the faces: in all images (undefined) if the protocol embeds further ones by itself.
  const faceSearch = { items: numEmbeddedLater === 0 ? items : undefined, print, stream: options.terminal };
  const input = await asModelInput(dataset, { ...faceSearch, recipe, detector: trainer.detector });
  await using loader = imageLoader(input, { shape, seed: recipe.seed, resize, prefetch: 0, maxBroken });
  const network = mirroring === 'none' ? trainer : withMirrorImages(trainer, shape, mirroring);
  const dimension = recipe.model.embeddingDimension * (mirroring === 'append' ? 2 : 1);
  const numImages = items.length + numEmbeddedLater;
  const progress = progressLine(options.terminal);
  let numEmbedded = 0;
  const embed = async (wanted: Int32Array): Promise<Embedded> => {
    const embedded = await embedItems(
      network,
      (part) => loader.load({ items: part, augment: null }),
      wanted,
      dimension,
      {
        // `share` is the fraction of `wanted` that has been embedded.
        onShare(share) {
          const numDone = numEmbedded + Math.round(share * wanted.length);
          const done = { numDone, numImages, numBefore: 0, numBroken: loader.skipped.length };
          options.onProgress(done);
          progress.update(done);
        },
      },
    );
    numEmbedded += wanted.length;
    if (numEmbedded === numImages) progress.end();
    return embedded;
  };
  const { embeddings_ND, items_N } = await embed(items);
  const flipSuffix = flip ? ' with mirror images' : '';
  const scored = await inPhase(options.terminal, 'Comparing the embeddings', (onShare) =>
    score({
      ...{ embeddings_ND, items_N, dimension, dataset: input, sphereface, embed, onShare },
      // These are getters because hashing all weights takes a second, and few protocols need the hash.
      get model() {
        return modelHash(recipe, tensors) + flipSuffix;
      },
      get legacyModelHash() {
        return hashWithoutPlugin(recipe, tensors) + flipSuffix;
      },
    }),
  );
  // `numBrokenElsewhere` counts the unreadable images that other processes skipped in a distributed evaluation.
  const { curve, perClass: _perClass, numBrokenElsewhere = 0, ...scores } = scored;
  const embedding = EMBEDDING_CONVENTIONS[mirroring];
  const copyRule = copies === null ? 'not looked for, and scored like other images' : 'left out';
  const scoresWithConventions = { ...scores, conventions: { ...scores.conventions, embedding, copies: copyRule } };
  if (options.curve !== undefined) writeCurve(options.curve, curve as RocCurve | undefined);
  const subject = {
    model: resolve(model.path),
    data: dataset.name,
    images: items_N.length,
    classes: new Set(labelsOf(dataset, items)).size,
    heldOut,
    trainedClasses: status.trainedClasses,
    skipped: loader.skipped.length + (numBrokenElsewhere as number),
    copies,
  };
  print(
    `${subject.images} images of ${subject.classes}${heldOut === true && status.isOwnData ? ' held-out' : ''} classes in ${fullDataset.name}`,
  );
  notes.forEach((note) => print(note));
  if (status.warning !== null) print(status.warning);
  [...fullDataset.caveats, ...unusedLevelWarnings(fullDataset, options.labels.classLevel)].forEach((caveat) =>
    print(caveat),
  );
  if (subject.skipped > 0) print(`${subject.skipped} ${skippedImages(recipe)} were skipped`);
  scoreLines({ ...scored, conventions: scoresWithConventions.conventions }).forEach((line) => print(line));
  const pairs = calibration === 'labels' ? undefined : calibration;
  const evaluated = { dataset, embeddings_ND, items_N, dimension, pairs, status: { ...status, heldOut } };
  const savedThreshold = calibrates ? await saveThreshold(model.path, evaluated) : undefined;
  if (savedThreshold !== undefined) {
    [...thresholdLines(savedThreshold), `The threshold is stored in ${model.path}`].forEach((line) => print(line));
  }
  // A high equal error rate gets a warning, but a saved threshold has its own warnings. A rate of 0 never warns.
  const rate = savedThreshold === undefined && 'equalErrorRate' in scored ? (scored.equalErrorRate as number) : 0;
  const warning = unfitWarning({ falseAcceptRate: rate, falseRejectRate: rate });
  if (warning !== null) print(warning);
  const evaluation = { ...subject, ...scoresWithConventions, savedThreshold, ...(warning !== null && { warning }) };
  if (options.json === true) print(JSON.stringify(evaluation));
  return evaluation;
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
