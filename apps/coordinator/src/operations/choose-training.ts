import { commandLine, expandHome, UsageError } from '@circlet/common';
import { classSizes, type ImageDataset, openDataset, sampleValueRange, typicalImageSize } from '@circlet/data';
import { PATIENCE, readsOf } from '@circlet/data/internal';
import { findOverlap } from '@circlet/data/record';
import { usePlugins } from '@circlet/plugins';
import { chooseGpus, type Gpu } from '@circlet/tensorflow/hardware';
import { datasetOptionsOf, suggestUnlabeled } from '@circlet/training/loader';
import { ancestorsRecord } from '@circlet/training/record';
import { chooseRecipe, type RecipeChoice } from './auto-recipe/choose-recipe.ts';
import { chooseSplit, NO_ANCESTORS, type SplitChoice, unlabeledSplit } from './auto-recipe/choose-split.ts';
import type { InheritedSides } from './auto-recipe/hold-out-rules.ts';
import type { Situation } from './auto-recipe/situation.ts';
import { needsTrial, runTrial, timeTeacher, withoutTrial } from './auto-recipe/trial.ts';
import { holdOutRuleOf } from './auto-recipe/user-choices.ts';
import type { Caller } from '../caller.ts';
import { findFacesInWorker } from './find-faces.ts';
import { findTeacher } from './teacher.ts';
import { ensureTensorflow } from '../cluster/processes/ensure-tensorflow.ts';
import { autoPrecision, threadsOf } from '../cluster/settings/defaults.ts';
import { chooseDetector } from '../cluster/settings/face-detector.ts';
import { deviceChoice, wholeNumber } from '../cluster/settings/parse-values.ts';
import type { ScheduledJob } from '../cluster/job/job-options.ts';
import { type PretrainedOptions, type PretrainedSections, pretrainedSections } from './pretrained/pretrained-model.ts';
import { namedPlugins } from '../cluster/settings/recipe-plugins.ts';
import {
  DEFAULT_MODEL,
  fixedValues,
  parseRequest,
  readerKeysOf,
  readStartingModel,
  sectionsOfRun,
  type StartingModel,
  type TrainOptions,
  type TrainRequest,
} from './train-request.ts';

export const DEFAULT_MINUTES = 12;
const ALIGNED_FACE_SIZE = { height: 112, width: 112 };

/** A topic, and a sentence that explains a choice to the user. */
type Reason = RecipeChoice['reasons'][number];

/**
 * Chooses the recipe of `circlet train` from the data, the pretrained model and this machine's speed.
 *
 * @param scheduled - The job, if a launcher such as Slurm has started this process.
 * @returns The recipe with the reasons for it, and whether the data's classes are folders.
 */
export async function chooseTraining(
  source: string,
  flags: TrainOptions,
  log: PretrainedOptions['log'],
  caller: Caller | undefined,
  scheduled: ScheduledJob | undefined,
): Promise<RecipeChoice & { readonly takesClassLevel: boolean }> {
  const begun = performance.now();
  const request = parseRequest(flags, log);
  const { gpus, numGpus, numDevices } = await findDevices(flags, scheduled?.group);
  await usePlugins(namedPlugins(flags));

  // The data comes first, so that faulty data costs no download.
  const readerKeys = readerKeysOf(flags);
  const teacherName = request.overrides['teacher.model'];
  const couldBeUnlabeled = typeof teacherName === 'string' && flags.unlabeled !== true;
  await using dataset = await openDataset(source, datasetOptionsOf(readerKeys)).catch((error: unknown) =>
    suggestUnlabeled(error, couldBeUnlabeled),
  );
  // The workers keep the run's limit, and wait longer for single images.
  readsOf(dataset).setPolicy({ patience: PATIENCE.sample, limit: Infinity });
  const teacher = typeof teacherName === 'string' ? (await findTeacher(teacherName, log)).source : undefined;
  const splitOf = await splitter(request, source, dataset, teacher);
  const split = splitOf(dataset);
  // The face detector is null unless the images are faces. The launch chooses it again, and logs it then.
  const detector = await chooseDetector(flags, [flags.pretrained, teacher, source], () => undefined, readerKeys);
  const imageSize = detector === null ? await typicalImageSize(dataset) : ALIGNED_FACE_SIZE;
  if (imageSize === null) {
    throw (
      readsOf(dataset).lastSkip() ??
      new UsageError(`No sampled image of ${source} can be decoded. ${commandLine('inspect')} ${source} shows why.`)
    );
  }

  const hasFaces = detector !== null;
  const model = await readStartingModel(flags, hasFaces, log);
  const { pretrained, rangeReasons } = await withValueRange(model.sections, request, dataset);
  const fixed = fixedValues(request, model, hasFaces);
  const budgetSeconds = 60 * (flags.minutes ?? defaultMinutes(fixed, numGpus));
  const situation = { split, imageSize, pretrained, graph: model.graph, numGpus, numDevices, budgetSeconds, fixed };

  const inputs = { situation, model, teacher, dataset, detector, splitOf, gpus, log, caller, scheduled };
  const { trial, teacherSeconds, downloadMs } = await measureSpeed(request, inputs);
  // The first download of the model and of TensorFlow does not count against the budget.
  const spentSeconds = trial.speed.isAssumed === true ? 0 : (performance.now() - begun - downloadMs) / 1000;
  const choice = chooseRecipe({
    ...situation,
    ...trial,
    teacher: teacher === undefined ? undefined : { model: teacher, seconds: teacherSeconds },
    budgetSeconds: Math.max(1, budgetSeconds - spentSeconds),
  });
  const reasons = [dataReason(dataset), ...rangeReasons, backboneReason(flags, model, hasFaces), ...choice.reasons];
  return { ...choice, reasons, takesClassLevel: dataset.isByFolders === true || dataset.usesClassLevel === true };
}

/** Lists this host's GPUs, and counts the devices of the whole job. `group` describes all of a launcher's processes. */
async function findDevices(
  flags: TrainOptions,
  group: ScheduledJob['group'] | undefined,
): Promise<{ gpus: readonly Gpu[]; numGpus: number; numDevices: number | undefined }> {
  // A recipe for the GPUs of other machines needs none here, unless they are to be timed.
  const isForOtherHost = flags.check === true && flags.device === 'gpu' && flags.minutes === undefined;
  const { gpus, dead = [] } = await chooseGpus(isForOtherHost ? 'auto' : deviceChoice(flags.device), process.env);
  const numGpus =
    group?.numGpus ?? (isForOtherHost ? (flags.workers ?? Math.max(1, gpus.length)) : gpus.length + dead.length);
  return { gpus, numGpus, numDevices: group?.numWorkers };
}

/** Returns the function that splits images into training, validation and test sets. */
async function splitter(
  { flags, overrides }: TrainRequest,
  source: string,
  dataset: ImageDataset,
  teacher: string | undefined,
): Promise<(images: ImageDataset) => SplitChoice> {
  // This finds the classes of the data that these models, or those they started from, trained on or held out.
  const classesSeenBy = async (...models: (string | undefined)[]): Promise<InheritedSides> => {
    const record = await ancestorsRecord(models, source);
    return record === null ? NO_ANCESTORS : await findOverlap(record, dataset);
  };
  const weights = expandHome(flags.pretrained ?? DEFAULT_MODEL);
  const seenByPretrained = await classesSeenBy(weights);
  // Classes that the teacher trained on are kept out of the test split. They may be used for validation, because the
  // teacher is not among the models that validation compares. So the result's `inherited` leaves the teacher out.
  const seenByEither = teacher === undefined ? seenByPretrained : await classesSeenBy(weights, teacher);
  return (images) =>
    flags.unlabeled === true
      ? unlabeledSplit(images)
      : { ...chooseSplit(images, holdOutRuleOf(overrides), seenByEither), inherited: seenByPretrained };
}

/** Sets the range of pixel values for images of more than 8 bits from a sample, unless a flag or the model gives it. */
async function withValueRange(
  sections: PretrainedSections,
  { overrides }: TrainRequest,
  dataset: ImageDataset,
): Promise<{ pretrained: PretrainedSections; rangeReasons: Reason[] }> {
  const hasRange = 'data.resize.valueRange' in overrides || (sections.data.resize.valueRange ?? 'auto') !== 'auto';
  const range = hasRange ? null : await sampleValueRange(dataset);
  const sampled = range === null ? {} : { valueRange: range.valueRange };
  const resize = { valueRange: 'auto' as const, ...sections.data.resize, ...sampled };
  const pretrained = { ...sections, data: { ...sections.data, resize } };
  return { pretrained, rangeReasons: range === null ? [] : [['Range', range.reason]] };
}

/** There is no limit for full fine-tuning, which is the default on a GPU, nor if the epochs and the size are given. */
function defaultMinutes({ mode, epochs, inputShape }: Situation['fixed'], numGpus: number): number {
  const isFull = mode === 'fine-tune' || (numGpus > 0 && mode !== 'quick');
  return isFull || (epochs !== undefined && inputShape !== undefined) ? Infinity : DEFAULT_MINUTES;
}

interface TrialInputs {
  /** The trial adds `speed` and `framings`, which compares the scores of whole images and of centre crops. */
  readonly situation: Omit<Situation, 'speed' | 'framings'>;
  readonly model: StartingModel;
  readonly teacher: string | undefined;
  readonly dataset: ImageDataset;
  readonly detector: Awaited<ReturnType<typeof chooseDetector>>;
  readonly splitOf: (images: ImageDataset) => SplitChoice;
  readonly gpus: readonly Gpu[];
  readonly log: PretrainedOptions['log'];
  readonly caller: Caller | undefined;
  readonly scheduled: ScheduledJob | undefined;
}

/** Times the model and its teacher on a few images. Without a trial, it assumes a typical CPU's speed. */
async function measureSpeed(
  { flags, overrides }: TrainRequest,
  { situation, model, teacher, dataset, detector, splitOf, gpus, log, caller, scheduled }: TrialInputs,
): Promise<{ trial: Pick<Situation, 'speed' | 'framings'>; teacherSeconds: number; downloadMs: number }> {
  const ownTask = scheduled?.group?.own;
  const givenThreads = flags.threads === undefined ? null : wholeNumber('--threads', flags.threads, 1);
  const threads = threadsOf(givenThreads ?? ownTask?.threads ?? null, flags.threads, /* numWorkers */ 1).value;
  const assumed = withoutTrial(threads);
  let teacherSeconds = assumed.speed.embedSeconds;
  // --check often writes a recipe for another machine, so it needs TensorFlow and the weights only with --minutes.
  const isUntimedCheck = flags.check === true && flags.minutes === undefined;
  if (!needsTrial(situation) || isUntimedCheck) return { trial: assumed, teacherSeconds, downloadMs: 0 };

  const downloadBegun = performance.now();
  await ensureTensorflow(deviceChoice(flags.device), caller);
  // This downloads the weights, which `readStartingModel` leaves out.
  if (!model.isEarlierRun && model.sections.model.onnx === undefined) await pretrainedSections(model.source, { log });
  const downloadMs = performance.now() - downloadBegun;

  // The faces are found here, so that the time counts against the budget. The workers take them from the cache.
  const signal = scheduled?.stop.signal ?? caller?.signal ?? new AbortController().signal;
  const { valueRange } = situation.pretrained.data.resize;
  const faceSettings = { device: flags.device, threads, valueRange, signal };
  const faces = detector && (await findFacesInWorker(dataset, detector, faceSettings));
  const trialSituation = faces === null ? situation : { ...situation, split: splitOf(faces.dataset) };

  log('note', 'Trying the pretrained model on some of the images.');
  const givenPrecision = (['fp32', 'bf16', 'fp16'] as const).find((name) => name === overrides['precision']);
  const precision = givenPrecision ?? autoPrecision(/* resume */ null, gpus).value;
  const settings = { precision, threads, gpu: ownTask?.gpus[0] ?? gpus[0]?.id, plugins: namedPlugins(flags), signal };
  const trial = await runTrial(trialSituation, settings);
  if (teacher !== undefined && situation.budgetSeconds < Infinity)
    teacherSeconds = await timeTeacher(trialSituation, sectionsOfRun(teacher), settings);
  return { trial, teacherSeconds, downloadMs };
}

function dataReason(dataset: ImageDataset): Reason {
  const { name, items } = dataset;
  const sizes = classSizes(dataset).sort(); // A typed array sorts numerically.
  const sizeRange = [...new Set([sizes[0], sizes.at(-1)])].join(' to ');
  return ['Data', `${name} has ${items.length} images in ${sizes.length} classes of ${sizeRange} images each.`];
}

function backboneReason(flags: TrainOptions, { source }: StartingModel, hasFaces: boolean): Reason {
  const isDefault = flags.pretrained === undefined && source === DEFAULT_MODEL;
  const faceAdvice = hasFaces ? ', and published face weights are far better (docs/use/faces.md)' : '';
  const advice = ` (DINOv2 ViT-S/14), whose features suit most photographs; --pretrained names another model${faceAdvice}`;
  return ['Backbone', `Training starts from ${source}${isDefault ? advice : ''}.`];
}
