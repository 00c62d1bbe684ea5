import { resolve } from 'node:path';
import { thresholdLines } from '@circlet/common/threshold';
import { imageLoader } from '@circlet/data';
import type { RocCurve } from '@circlet/evaluation';
import { locateTensorflow } from '@circlet/tensorflow';
import { shapeOf } from '@circlet/training/loader';
import { type Embedded, embedItems, labelsOf } from '../embed/embed-items.ts';
import { withMirrorImages } from '../embed/mirror-images.ts';
import { type EmbedProgress, type ProgressStream, progressTeller } from '../embed/progress-line.ts';
import { findModel, loadModel, modelHash, readEmbeddingTensors } from '../open-model.ts';
import { mustBeCalibratable, saveThreshold } from './calibrate.ts';
import { writeCurve } from './curve-file.ts';
import { type DataSelection, openEvaluationData, selectImages } from './evaluation-data.ts';
import { distractorShareOf, kList, reRankingOf } from './protocol-flags.ts';
import { protocolOf } from './protocols.ts';
import { scoreLines } from './score-lines.ts';

export interface EvaluateOptions extends DataSelection {
  /** A model file, or the folder of a run. */
  readonly model: string;
  /** Absent: the data the model was trained on. */
  readonly data: string | undefined;
  /** Absent: retrieval, or verification where there are pairs. */
  readonly protocol: string | undefined;
  /** Whether an image's mirror image is embedded too, and both are added. */
  readonly flip: boolean;
  /** K of further Recall@K and CMC@K, as text: `1,10,100`. */
  readonly ks: string | undefined;
  /** k1, k2 and λ of re-ranking, as text: `20,6,0.3`. */
  readonly reRank: string | undefined;
  /** Whether CMC is over galleries with one image of each person. */
  readonly singleShot: boolean;
  /** Where the points of the ROC and DET curve are written. */
  readonly curve: string | undefined;
  /** Part of MegaFace's distractors that is counted, as text: `2/4`. */
  readonly part: string | undefined;
  /** Where the counts of that part are written. */
  readonly counts: string | undefined;
  /** Files with the counts of all parts, as text: `a,b`. */
  readonly merge: string | undefined;
  /** Whether a threshold is calibrated on these images and stored in the model. */
  readonly saveThreshold?: boolean;
  readonly json: boolean;
  readonly threads: number | undefined;
  readonly print: (line: string) => void;
  /** Where a terminal shows how far it is. */
  readonly terminal: ProgressStream;
  /** Told the same, terminal or not. */
  readonly onProgress: (progress: EmbedProgress) => void;
}

/** Scores a trained model on images. @throws WorkerUsageError and whatever data, model and protocol have to object */
export async function evaluateModel(options: EvaluateOptions): Promise<void> {
  const { print } = options;
  const [ks, reRanking] = [kList(options.ks), reRankingOf(options.reRank)];
  const model = findModel(options.model);
  const { recipe } = model;
  const source = options.data ?? recipe.data.source ?? '';
  const protocol = protocolOf({
    protocol: options.protocol,
    pairs: options.pairs,
    ks,
    reRanking,
    singleShot: options.singleShot,
    curve: options.curve,
    share: distractorShareOf(options),
    data: source,
  });
  const { directory } = locateTensorflow();
  await using whole = await openEvaluationData(source, recipe, options);
  const { dataset, heldOut, hasTrainedClasses = false, notes } = selectImages(whole, source, recipe, options);
  const { items, numFurther = 0, calibration, score } = protocol(dataset);
  const calibrates = options.saveThreshold === true;
  if (calibrates) mustBeCalibratable(model.path, { flip: options.flip, isOfImages: calibration !== undefined });
  if (options.curve !== undefined) writeCurve(options.curve, undefined); // Whether it can be, before hours of embedding.
  const tensors = await readEmbeddingTensors(model.path);
  await using trainer = await loadModel(model, tensors, {
    directory,
    threads: options.threads,
  });
  const { seed, data } = recipe;
  await using loader = imageLoader(dataset, {
    shape: shapeOf(recipe),
    seed,
    resize: data.resize,
    prefetch: 0,
    maxBroken: data.maxBroken,
  });
  const dimension = recipe.model.embeddingDimension;
  const numImages = items.length + numFurther;
  const progress = progressTeller(options.terminal, () => performance.now());
  let numEmbedded = 0;
  const embed = async (wanted: Int32Array): Promise<Embedded> => {
    const embedded = await embedItems(
      options.flip ? withMirrorImages(trainer, shapeOf(recipe)) : trainer,
      (part) => loader.load({ items: part, augment: null }),
      wanted,
      dimension,
      {
        onShare(share) {
          const numDone = numEmbedded + Math.round(share * wanted.length);
          const told = { numDone, numImages, numBefore: 0, numBroken: loader.skipped.length };
          options.onProgress(told);
          if (options.terminal.isTTY) progress.tell(told);
        },
      },
    );
    numEmbedded += wanted.length;
    if (numEmbedded === numImages) progress.end();
    return embedded;
  };
  const { embeddings_ND, items_N } = await embed(items);
  const {
    curve,
    numBrokenElsewhere = 0,
    ...scores
  } = await score({
    ...{ embeddings_ND, items_N, dimension, dataset, embed },
    // Hashing all weights takes a second, and few protocols ask.
    get model() {
      return `${modelHash(recipe, tensors)}${options.flip ? ' with mirror images' : ''}`;
    },
  });
  const embedding = options.flip ? 'of the image plus that of its mirror image' : 'of the image alone';
  const named = { ...scores, conventions: { ...scores.conventions, embedding } };
  if (options.curve !== undefined) writeCurve(options.curve, curve as RocCurve | undefined);
  const subject = {
    model: resolve(model.path),
    data: dataset.name,
    images: items_N.length,
    classes: new Set(labelsOf(dataset, items)).size,
    skipped: loader.skipped.length + (numBrokenElsewhere as number),
  };
  print(`${subject.images} images of ${subject.classes}${heldOut ? ' held-out' : ''} classes in ${whole.name}`);
  notes.forEach((note) => print(note));
  whole.caveats.forEach((caveat) => print(caveat));
  if (subject.skipped > 0) print(`${subject.skipped} corrupt images were skipped`);
  scoreLines(named).forEach((line) => print(line));
  const pairs = calibration === 'labels' ? undefined : calibration;
  const evaluated = { dataset, embeddings_ND, items_N, dimension, pairs, hasTrainedClasses };
  const savedThreshold = calibrates ? await saveThreshold(model.path, evaluated) : undefined;
  if (savedThreshold !== undefined) {
    [...thresholdLines(savedThreshold), `The threshold is stored in ${model.path}`].forEach((line) => print(line));
  }
  if (options.json) print(JSON.stringify({ ...subject, ...named, savedThreshold }));
}
