// Looks at the data, the pretrained model and the machine, from which `circlet train` chooses its recipe.
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { commandLine, expandHome, messageOf, UsageError } from '@circlet/common';
import { classSizes, type ImageDataset, openDataset, sampleValueRange, typicalImageSize } from '@circlet/data';
import { findOverlap } from '@circlet/data/record';
import { usePlugins } from '@circlet/plugins';
import type { DataRecipe } from '@circlet/recipe';
import { chooseGpus } from '@circlet/tensorflow/hardware';
import { datasetOptionsOf, rememberedLabels, suggestUnlabeled } from '@circlet/training/loader';
import { ancestorsRecord } from '@circlet/training/record';
import { chooseRecipe, type RecipeChoice } from '../auto-recipe/choose-recipe.ts';
import {
  chooseSplit,
  type InheritedSides,
  NO_ANCESTORS,
  type SplitChoice,
  unlabeledSplit,
} from '../auto-recipe/choose-split.ts';
import { graphTraits } from '../auto-recipe/graph-traits.ts';
import type { Situation } from '../auto-recipe/situation.ts';
import { needsTrial, runTrial, timeTeacher, withoutTrial } from '../auto-recipe/trial.ts';
import { framingOf, holdOutRuleOf, modeOf, positive } from '../auto-recipe/user-choices.ts';
import type { Caller } from '../caller.ts';
import { DEFAULT_RECIPE, type LAUNCH_DEFAULTS, type LaunchFlags } from './coordinate.ts';
import { findFacesInWorker } from './find-faces.ts';
import { findTeacher } from './teacher.ts';
import { ensureTensorflow } from '../processes/ensure-tensorflow.ts';
import { autoPrecision, threadsOf } from '../settings/defaults.ts';
import { flagValues, imageSizeOf, overridesOf, writtenRecipe } from '../settings/effective-recipe.ts';
import { chooseDetector } from '../settings/face-detector.ts';
import { deviceChoice, wholeNumber } from '../settings/parse-values.ts';
import { fetchSface, SFACE } from '../settings/pinned-files.ts';
import { storedModel } from '../settings/stored-model.ts';
import type { ScheduledJob } from '../job/job-options.ts';
import { type PretrainedOptions, type PretrainedSections, pretrainedSections } from '../pretrained/pretrained-model.ts';
import { namedPlugins } from '../settings/recipe-plugins.ts';

export interface TrainOptions extends Omit<LaunchFlags, keyof typeof LAUNCH_DEFAULTS> {
  /** `probe` trains a linear layer, `fine-tune` the whole network, and `quick` fine-tunes in few steps. */
  readonly mode?: string;
  /** The time budget of the whole command. */
  readonly minutes?: number;
  readonly rendezvousTimeout?: number;
}

export const DEFAULT_MODEL = 'hf://facebook/dinov2-small';
export const DEFAULT_MINUTES = 12;
const ALIGNED_FACE_SIZE = { height: 112, width: 112 };

/**
 * Chooses the recipe (training config) of `circlet train`, in this order:
 * 1. It opens and splits the data. That comes first, so that faulty data costs no download.
 * 2. It reads the pretrained model's configuration, and collects the values that the user's flags fix.
 * 3. It times the model on a few images (the trial).
 * 4. It passes all this to `chooseRecipe`, with what is left of the time budget.
 */
export async function chooseTraining(
  source: string,
  flags: TrainOptions,
  log: PretrainedOptions['log'],
  caller: Caller | undefined,
  scheduled: ScheduledJob | undefined,
): Promise<RecipeChoice & { readonly isByFolders: boolean }> {
  const begun = performance.now();
  // An invalid override counts as absent here, and the recipe's schema reports it afterwards.
  const overrides = flagValues(flags);
  const mode = modeOf(flags.mode, overrides);
  if (flags.mode !== undefined && flags.mode !== mode) {
    log(
      'warn',
      `--mode=${flags.mode} has no effect, because model.linearProbe chooses ${mode}. Leave one of them out.`,
    );
  }
  const batchSize =
    flags.batchSize === undefined ? undefined : wholeNumber('--batch-size', flags.batchSize, /* min */ 4);
  const [epochs, steps] = [overrides['epochs'], overrides['maxSteps']].map(positive);
  const { workers, unlabeled = false } = flags;
  const size = flags.imageSize === undefined ? undefined : imageSizeOf(flags.imageSize);
  // Under a launcher such as Slurm, `group` describes all processes of the job, and `group.own` this one.
  const group = scheduled?.group;
  // A recipe for the GPUs of other machines needs none here, unless they are to be timed.
  const isForOtherHost = flags.check === true && flags.device === 'gpu' && flags.minutes === undefined;
  const { gpus } = await chooseGpus(isForOtherHost ? 'auto' : deviceChoice(flags.device), process.env);
  const numGpus = group?.numGpus ?? (isForOtherHost ? (workers ?? Math.max(1, gpus.length)) : gpus.length);
  await usePlugins(namedPlugins(flags));
  const data = dataKeysOf(flags);
  const { 'teacher.model': teacherName, 'validation.everySteps': validateEvery } = overrides;
  const hasTeacher = typeof teacherName === 'string';
  await using dataset = await openDataset(source, datasetOptionsOf(data)).catch((error: unknown) =>
    suggestUnlabeled(error, hasTeacher && !unlabeled),
  );
  const teacher = hasTeacher ? (await findTeacher(teacherName, log)).file : undefined;
  // This finds the classes of the data that these models, or those they started from, trained on or held out.
  const classesSeenBy = async (...models: (string | undefined)[]): Promise<InheritedSides> => {
    const record = await ancestorsRecord(models, source);
    return record === null ? NO_ANCESTORS : await findOverlap(record, dataset);
  };
  const weights = expandHome(flags.pretrained ?? DEFAULT_MODEL);
  const inherited = await classesSeenBy(weights);
  // Classes that the teacher trained on are kept out of the test split. They may be used for validation, because the
  // teacher is not among the models that validation compares.
  const inheritedWithTeacher = teacher === undefined ? inherited : await classesSeenBy(weights, teacher);
  const splitOf = (images: ImageDataset): SplitChoice =>
    unlabeled
      ? unlabeledSplit(images)
      : { ...chooseSplit(images, holdOutRuleOf(overrides), inheritedWithTeacher), inherited };
  const split = splitOf(dataset);
  // `coordinate` chooses the detector again, and says where it is from.
  const detector = await chooseDetector(flags, [flags.pretrained, teacher, source], () => undefined, data);
  const imageSize = detector === null ? await typicalImageSize(dataset) : ALIGNED_FACE_SIZE;
  if (imageSize === null) {
    throw new UsageError(
      `No sampled image of ${source} can be decoded. ${commandLine('inspect')} ${source} shows why.`,
    );
  }
  const startingModel = flags.pretrained ?? (detector === null ? DEFAULT_MODEL : await defaultFaceModel(log));
  const earlierRun = isRun(expandHome(startingModel)) ? sectionsOfRun(expandHome(startingModel)) : null;
  const sections =
    earlierRun ?? (await pretrainedSections(startingModel, { log, withWeights: false }, overridesOf(flags)));
  const graph = await graphTraits(sections.model);
  const hasRange = 'data.resize.valueRange' in overrides || (sections.data.resize.valueRange ?? 'auto') !== 'auto';
  const range = hasRange ? null : await sampleValueRange(dataset);
  const resize = {
    valueRange: 'auto' as const,
    ...sections.data.resize,
    ...(range && { valueRange: range.valueRange }),
  };
  const pretrained = { ...sections, data: { ...sections.data, resize } };
  const isSet = (pattern: RegExp): boolean => Object.keys(overrides).some((key) => pattern.test(key));
  const framing = isSet(/^data\.resize\.(fit|cropFraction)$/) ? framingOf(overrides) : undefined;
  // An earlier run and an ONNX graph of a fixed size keep their input size.
  const keepsInputShape = earlierRun !== null || graph?.takesAnySize === false;
  const keptShape = keepsInputShape ? sections.model.inputShape : undefined;
  const fixed: Situation['fixed'] = {
    mode,
    workers,
    batchSize,
    epochs,
    steps,
    validateEvery: typeof validateEvery === 'number' ? validateEvery : undefined,
    inputShape: size ? [...size, pretrained.model.inputShape[2]] : keptShape,
    framing: detector !== null ? { fit: 'fill' } : framing,
    faces: detector !== null,
    unlabeled,
    whitening: overrides['model.whitening'] === false ? false : undefined,
    // `pooling` tells whether the pooling is fixed, and `uncached` whether the frozen layers' cache may be ruled out.
    pooling: earlierRun !== null || isSet(/^model\.(vit|embeddingDimension)\b/),
    uncached:
      isSet(/^(data\.(augmentation|transforms)|model\.batchNorm|optimizer\.rateFactors)\b/) ||
      overrides['deterministic'] === true ||
      overrides['data.cacheFeatures'] === false,
  };
  const budgetSeconds = 60 * (flags.minutes ?? defaultMinutes(fixed, numGpus));
  const situation = {
    split,
    imageSize,
    pretrained,
    graph,
    numGpus,
    numDevices: group?.numWorkers,
    budgetSeconds,
    fixed,
  };
  const givenThreads = flags.threads === undefined ? null : wholeNumber('--threads', flags.threads, 1);
  const threads = threadsOf(givenThreads ?? group?.own.threads ?? null, flags.threads, /* numWorkers */ 1).value;
  let trial = withoutTrial(threads);
  let teacherSeconds = trial.speed.embedSeconds;
  let downloadMs = 0;
  // --check often writes a recipe for another machine, so it needs TensorFlow and the weights only with --minutes.
  if (needsTrial(situation) && (flags.check !== true || flags.minutes !== undefined)) {
    const downloadBegun = performance.now();
    await ensureTensorflow(deviceChoice(flags.device), caller);
    // This second call downloads the weights, which the first one left out.
    if (earlierRun === null && sections.model.onnx === undefined) await pretrainedSections(startingModel, { log });
    downloadMs = performance.now() - downloadBegun;
    const precision = (['fp32', 'bf16', 'fp16'] as const).find((name) => name === overrides['precision']);
    // The faces are found now, so that the time counts against the budget. The workers take them from the cache.
    const signal = scheduled?.stop.signal ?? caller?.signal ?? new AbortController().signal;
    const settings = { device: flags.device, threads, valueRange: resize.valueRange, signal };
    const faces = detector && (await findFacesInWorker(dataset, detector, settings));
    const trialSituation = faces === null ? situation : { ...situation, split: splitOf(faces.dataset) };
    log('note', 'Trying the pretrained model on some of the images.');
    const trialSettings = {
      precision: precision ?? autoPrecision(null, gpus).value,
      threads,
      gpu: group?.own.gpus[0] ?? gpus[0]?.id,
      plugins: namedPlugins(flags),
      signal,
    };
    trial = await runTrial(trialSituation, trialSettings);
    if (teacher !== undefined && budgetSeconds < Infinity)
      teacherSeconds = await timeTeacher(trialSituation, sectionsOfRun(teacher), trialSettings);
  }
  // The first download of the model and of TensorFlow does not count against the budget.
  const spentSeconds = trial.speed.isAssumed === true ? 0 : (performance.now() - begun - downloadMs) / 1000;
  const choice = chooseRecipe({
    ...situation,
    ...trial,
    teacher: teacher === undefined ? undefined : { model: teacher, seconds: teacherSeconds },
    budgetSeconds: Math.max(1, budgetSeconds - spentSeconds),
  });
  const sizes = classSizes(dataset).sort();
  const found = `${dataset.name} has ${dataset.items.length} images in ${sizes.length} classes of ${[...new Set([sizes[0], sizes.at(-1)])].join(' to ')} images each.`;
  const why =
    flags.pretrained === undefined && startingModel === DEFAULT_MODEL
      ? ` (DINOv2 ViT-S/14), whose features suit most photographs; --pretrained names another model${detector === null ? '' : ', and published face weights are far better (docs/faces.md)'}`
      : '';
  const reasons = [
    ['Data', found],
    ...(range === null ? [] : [['Range', range.reason] as const]),
    ['Backbone', `Training starts from ${startingModel}${why}.`],
    ...choice.reasons,
  ] as const;
  return { ...choice, reasons, isByFolders: dataset.isByFolders === true };
}

/** These keys of a recipe decide which images and labels are read. */
const READER_KEYS =
  /^data\.(kind|options|readerVersion|layout|classLevel|unknownLabels|namePattern|cameraPattern|columns|imageRoot|outsideLinks|faces|detector)\b/;

/** The data is read before a recipe exists, so the flags that say how to read it are applied to a preset. */
function dataKeysOf(flags: TrainOptions): DataRecipe {
  const { layout, classLevel, unknownLabels, namePattern, cameraPattern, columns, imageRoot } = flags;
  const labelFlags = { layout, classLevel, unknownLabels, namePattern, cameraPattern, columns, imageRoot };
  const { plugin = [], outsideLinks = false, unlabeled = false } = flags;
  const set = (flags.set ?? []).filter((setting) => READER_KEYS.test(setting));
  return writtenRecipe(DEFAULT_RECIPE, { ...labelFlags, plugin, outsideLinks, unlabeled, set }).data;
}

/** Returns SFace, or the model for photographs if SFace cannot be downloaded. */
async function defaultFaceModel(log: PretrainedOptions['log']): Promise<string> {
  try {
    await fetchSface({ log });
    return SFACE.url;
  } catch (error) {
    log('warn', `${messageOf(error)} Training starts from ${DEFAULT_MODEL} instead, which is far worse at faces.`);
    return DEFAULT_MODEL;
  }
}

/** There is no limit for full fine-tuning, which is the default on a GPU, nor if the epochs and the size are given. */
function defaultMinutes({ mode, epochs, inputShape }: Situation['fixed'], numGpus: number): number {
  const isFull = mode === 'fine-tune' || (numGpus > 0 && mode !== 'quick');
  return isFull || (epochs !== undefined && inputShape !== undefined) ? Infinity : DEFAULT_MINUTES;
}

/** Tells whether a path is the folder of a run, or the model file in it. */
function isRun(path: string): boolean {
  return existsSync(join(basename(path) === 'model.safetensors' ? dirname(path) : path, 'recipe.yaml'));
}

/** A run that goes on from another reads nested folders and unknown labels as that one did, unless flags say otherwise. */
export function withRememberedLabels(flags: TrainOptions): TrainOptions {
  const startingModel = expandHome(flags.pretrained ?? DEFAULT_MODEL);
  if (!isRun(startingModel)) return flags;
  const { classLevel, unknownLabels } = rememberedLabels(storedModel(startingModel, '--pretrained').recipe.data);
  return { ...flags, classLevel: flags.classLevel ?? classLevel, unknownLabels: flags.unknownLabels ?? unknownLabels };
}

function sectionsOfRun(path: string): PretrainedSections {
  const { model, data } = storedModel(path, '--pretrained').recipe;
  return {
    // A linear probe and whitening use the same final layer. Loading it as whitening leaves the backbone trainable.
    model: {
      ...model,
      ...(model.linearProbe === true && { linearProbe: false, whitening: true }),
      initialWeights: resolve(path),
    },
    data: { resize: data.resize, normalization: data.normalization },
  };
}
