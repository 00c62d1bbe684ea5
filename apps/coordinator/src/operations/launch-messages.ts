// Prints what `launch` and `serve` say before training, or in its place under --check.
import { existsSync } from 'node:fs';
import { CIRCLET_VERSION, EXIT, messageOf, UsageError } from '@circlet/common';
import { missingWeights, type Recipe, teacherLoss, totalSteps, withoutGraph } from '@circlet/recipe';
import { pageWarning } from '@circlet/security';
import { hasNativeBf16 } from '@circlet/tensorflow/hardware';
import { runInWorker, TaskError } from '../cluster/processes/worker-program.ts';
import { formatJobRecipe, type JobOptions } from '../cluster/job/job-options.ts';
import type { Reporter } from '../cluster/output/reporter.ts';
import { accessWarning } from './access-flags.ts';
import { augmentationNote } from './augmentation-note.ts';
import { assumedNodes, type BatchAdvice, batchWarnings } from './batch-advice.ts';
import { launchLog, type ResolvedLaunch } from './resolve-launch.ts';

/** On a host without a GPU, `--check` assumes that a job of this many workers is meant for other nodes' GPUs. */
const MIN_GPU_JOB_WORKERS = 8;
/** This warning rests on measurements with AVX2: docs/contribute/design-notes.md#mixed-precision. */
const EMULATED_BF16_WARNING =
  'This hardware has no native bf16, so operands are rounded to bf16 and computed in fp32. ' +
  '--precision=fp32 is faster here.';

/** Prints the result of --check: the advice, and the recipe that would be trained. */
export async function printCheck(
  launch: ResolvedLaunch,
  options: JobOptions,
  { original, rateAdvice }: BatchAdvice,
): Promise<void> {
  const { recipe, device, gpus, numWorkers, isPrecisionOpen: workersChoosePrecision } = launch;
  const log = launchLog(launch);
  const usesGpus = device === 'gpu' || gpus.length > 0 || (device === 'auto' && numWorkers >= MIN_GPU_JOB_WORKERS);
  const numGpuNodes = usesGpus ? assumedNodes(numWorkers) : null;
  for (const note of [rateAdvice, loneGpuNote(launch)]) if (note !== null) log('note', note);
  if (recipe.data.source === null) log('note', 'The recipe names no data, so it cannot train without --data=PATH.');
  else if (launch.resume === null && existsSync(recipe.data.source))
    log('note', await lengthNote(recipe, options.numMicroBatches));
  if (recipe.validation.verification?.some(({ source }) => existsSync(source)) === true) await checkPairs(recipe);
  for (const warning of await batchWarnings(original, recipe, { ...options, gpus }, numGpuNodes))
    log('warn', `warning: ${warning}`);
  process.stdout.write(
    formatJobRecipe({ ...options, recipe: withoutGraph(recipe) }, workersChoosePrecision ? 'auto' : recipe.precision),
  );
}

function loneGpuNote({ loneGpuReason, numWorkers, gpus }: ResolvedLaunch): string | null {
  if (loneGpuReason === null || numWorkers > 1) return null;
  return `The run uses one of the ${gpus.length} GPUs, because ${loneGpuReason}. --workers=${gpus.length} uses them all.`;
}

/** A check stays quick, so it lists the data for at most this long. */
const MAX_LISTING_MS = 20_000;

/** Refuses the sets of `--validate-on` that a run would refuse. Those that this host lacks may be on the workers' hosts. */
async function checkPairs(recipe: Recipe): Promise<void> {
  const verification = recipe.validation.verification?.filter(({ source, pairs = source }) =>
    [source, pairs].every((path) => existsSync(path)),
  );
  const options = { recipe: { ...recipe, validation: { ...recipe.validation, verification } }, plugin: recipe.plugins };
  const { signal } = new AbortController();
  await runInWorker('check-pairs', { ...options, device: 'cpu' }, { signal }).catch((error: unknown) => {
    if (error instanceof TaskError && error.exitCode === EXIT.USAGE)
      throw new UsageError(error.message, { cause: error });
    throw error;
  });
}

async function lengthNote(recipe: Recipe, numMicroBatches: number): Promise<string> {
  const { stepsPerEpochOf } = await import('@circlet/training/loader');
  const deadlineMs = performance.now() + MAX_LISTING_MS;
  const assertInTime = (): void => {
    if (performance.now() > deadlineMs) throw new Error('the data takes too long to list');
  };
  return await stepsPerEpochOf(recipe, numMicroBatches, assertInTime).then(
    (perEpoch) => `The run has ${totalSteps(recipe, perEpoch)} steps, ${perEpoch} per epoch.`,
    (error: unknown) => `The number of steps is unknown: ${messageOf(error)}`,
  );
}

/** Describes the run that is about to train, and prints its warnings. */
export async function printStart(
  launch: ResolvedLaunch,
  options: JobOptions,
  { original, rateAdvice }: BatchAdvice,
): Promise<void> {
  const { reporter, recipe, resume, group, gpus, gpuWarning, numWorkers } = launch;
  printIntroduction(options, reporter);
  const mayTakeAll =
    gpus.length <= recipe.batch.global / (recipe.batch.shardSize ?? 2) && recipe.model.linearProbe !== true;
  const loneGpu = loneGpuNote(launch);
  if (loneGpu !== null) reporter.note(loneGpu);
  else if (
    resume !== null &&
    group === null &&
    launch.flags.workers === undefined &&
    numWorkers < gpus.length &&
    mayTakeAll
  )
    reporter.note(`The run keeps its number of workers. To use all GPUs of this host, pass --workers=${gpus.length}.`);
  if (rateAdvice !== null) reporter.note(rateAdvice);
  const weightsWarning = resume === null ? missingWeights(recipe) : null;
  const numGpuNodes = group !== null && group.numNodes > 1 && group.numGpus > 0 ? group.numNodes : null;
  for (const warning of [
    gpuWarning,
    ...(group?.uncounted ?? []).map(
      ({ rank, host }) =>
        `The GPUs of task ${rank} on ${host} cannot be counted, so the task counts as one missing worker. They all join once their driver answers.`,
    ),
    weightsWarning,
    ...(await batchWarnings(original, recipe, { ...options, gpus }, numGpuNodes)),
    accessWarning(options.access, options.bind),
    pageWarning(options.metrics),
  ]) {
    if (warning !== null) reporter.warn(warning);
  }
  if (options.local !== null && recipe.precision === 'bf16' && !hasNativeBf16(gpus.slice(0, numWorkers)))
    reporter.warn(EMULATED_BF16_WARNING);
}

/** Prints the opening lines of a run, which describe its recipe, model and batches. */
function printIntroduction(options: JobOptions, reporter: Reporter): void {
  const { recipe, numWorkers, numMicroBatches, local, resumePath } = options;
  const precision = options.isPrecisionOpen === true ? 'bf16 (fp32 if a worker lacks bf16)' : recipe.precision;
  reporter.note(
    `Circlet ${CIRCLET_VERSION} runs the recipe ${recipe.name}${recipe.description === '' ? '' : `. ${recipe.description}`}`,
  );
  const { backbone, depth, vit, inputShape, embeddingDimension } = recipe.model;
  const variant = backbone === 'iresnet' ? ` ${depth}` : backbone === 'vit' ? ` ${vit?.size ?? 'small'}` : '';
  const distillation =
    recipe.teacher == null ? [] : [`${teacherLoss(recipe)} distillation from ${recipe.teacher.model}`];
  const losses = [...recipe.losses.map(({ kind }) => kind), ...distillation].join(' + ');
  reporter.note(
    `The model (${backbone}${variant}) maps ${inputShape.slice(0, 2).join('×')} pixels to ${embeddingDimension} dimensions. ` +
      `It trains with ${losses} in ${precision}, on batches of ${recipe.batch.global} images ` +
      `in ${numMicroBatches} micro-batch${numMicroBatches === 1 ? '' : 'es'}.`,
  );
  reporter.note(augmentationNote(recipe));
  if (recipe.head.sharded && numWorkers > 1) reporter.note(headNote(recipe, numWorkers));
  if (local !== null) {
    const each = `${local.threads} thread${local.threads === 1 ? '' : 's'} each`;
    const gpus = local.gpus.length === 0 ? 'on the CPU' : `on GPU ${local.gpus.join(', ')}`;
    const { numTasks, numNodes } = options.scheduled?.group ?? {};
    const where =
      numTasks === undefined
        ? ''
        : ` in ${numTasks} tasks on ${numNodes} node${numNodes === 1 ? '' : 's'}; in this task`;
    const here = local.numOwn === 0 ? 'none' : `${gpus}, ${each}`;
    reporter.note(`Starting ${numWorkers} worker${numWorkers === 1 ? '' : 's'}${where} ${here}.`);
  }
  if (resumePath !== '') reporter.note(`The run is resuming from ${resumePath}`);
  else if (options.scheduled !== undefined && options.runs.path !== undefined) {
    reporter.note(
      'The run is training from the beginning, ' +
        `because no node of this job finds a checkpoint in ${options.runUrl ?? options.runs.path}`,
    );
  }
}

function headNote({ head: { sampleRate } }: Recipe, numWorkers: number): string {
  const share =
    sampleRate < 1 ? ` Each step samples ${Number((100 * sampleRate).toPrecision(3))} % of the classes.` : '';
  return `The class weights are sharded over ${numWorkers} workers.${share}`;
}
