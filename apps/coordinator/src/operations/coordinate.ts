import { existsSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { CIRCLET_VERSION, UsageError } from '@circlet/common';
import { tcpAddress } from '@circlet/protocol';
import {
  isHeadLayoutOpen,
  memoryPlans,
  missingWeights,
  parseWrittenRecipe,
  type Recipe,
  teacherLoss,
  withBf16Buckets,
  withoutGraph,
} from '@circlet/recipe';
import { pageAccess, pageWarning } from '@circlet/security';
import { isS3Url, lockPrefix } from '@circlet/storage';
import { chooseGpus, type Gpu, hasNativeBf16 } from '@circlet/tensorflow/hardware';
import type { Caller } from '../caller.ts';
import type { LocalWorkers } from '../processes/worker-processes.ts';
import { idleGpusWarning, unscaledRateAdvice } from '../settings/batch-advice.ts';
import { resumePoint } from '../settings/resume-point.ts';
import { autoBf16BucketMegabytes, autoPrecision, numWorkersOf, threadsOf } from '../settings/defaults.ts';
import {
  changesOfOrder,
  effectiveRecipe,
  assertHasInitialWeights,
  flagValues,
  readStoredRecipe,
  type RecipeFlags,
  microBatchesFor,
  recipeText,
} from '../settings/effective-recipe.ts';
import { ensureTensorflow } from '../processes/ensure-tensorflow.ts';
import { type FaceFlags, withDetector } from '../settings/face-detector.ts';
import { conflictWarnings, emaWarnings, ignoredKeyWarnings, userValuesOf } from '../settings/ignored-settings.ts';
import { deviceChoice, listenAddress, wholeNumber } from '../settings/parse-values.ts';
import { withPlugins } from '../settings/recipe-plugins.ts';
import { withTeacher } from './teacher.ts';
import { parseTimeouts, type TimeoutFlags } from './timeout-flags.ts';
import { formatJobRecipe, type JobOptions, type ScheduledJob, type TaskGroup } from '../job/job-options.ts';
import { runJob } from '../job/run-job.ts';
import { type EarlierAttempt, earlierAttempt, isAlreadyDone, originalResume } from '../launchers/restart.ts';
import { lockRun } from '../launchers/run-lock.ts';
import { LOOPBACK, type TaskFlags } from '../launchers/task.ts';
import type { Reporter } from '../output/reporter.ts';
import { type AccessFlags, accessOptions, accessWarning } from './access-flags.ts';
import { recipeWithPretrained } from '../pretrained/fill-recipe.ts';
import { withLocalRuns } from '../storage/download-run.ts';
import type { TraceOptions } from '../telemetry/timeline/run-timeline.ts';

/** The options of `launch` and `serve`, which commands/launch.ts describes. Times are in seconds. */
export interface LaunchFlags extends RecipeFlags, FaceFlags, AccessFlags, TimeoutFlags, TaskFlags {
  readonly hosts?: string;
  readonly rendezvousTimeout: number;
  readonly recipe?: string;
  /** Further data sets to train on, each as `PATH` or `PATH,weight=N`. */
  readonly moreData?: readonly string[];
  /** Verification sets to score during training, each as `PATH`, `PATH,pairs=FILE` or `PATH,kind=KIND`. */
  readonly validateOn?: readonly string[];
  /** The YAML of a recipe (training config) made by `train` or a program. It replaces `recipe` and has no flag. */
  readonly recipeText?: string;
  readonly workers?: number;
  readonly device?: string;
  readonly minWorkers?: number;
  readonly maxWorkers?: number;
  /** The minimum time that a process group trains before it is formed again to admit new workers. */
  readonly minDwell: number;
  readonly workerWait: number;
  readonly coordinatorWait: number;
  readonly maxFailures: number;
  readonly resume?: string;
  readonly runs: string;
  readonly runDir?: string;
  readonly bind?: string;
  readonly metricsPort: number;
  readonly logFormat: string;
  readonly quiet?: boolean;
  /** The file of the timeline, or true for the default one. */
  readonly trace?: string | true;
  readonly traceSteps: number;
  readonly skipEmbeddings?: boolean;
  readonly tensorflowLog?: boolean;
}

/** Completes the flags once the job's hardware and its earlier attempt are known, as `circlet train` does. */
export type Planner = (earlier: EarlierAttempt | null) => Promise<{
  readonly flags: Partial<LaunchFlags>;
  /** The tasks of the job, with only the workers that the recipe uses. */
  readonly group: TaskGroup | null;
  /** The flags from which the recipe was chosen, which a restart must repeat. */
  readonly chosenWith: string;
}>;

export const DEFAULT_RECIPE = 'emoji-quickstart';
/** The default flags of `launch`, `serve` and `train`. Times without a unit are in seconds. */
export const LAUNCH_DEFAULTS = {
  rendezvousTimeout: 600,
  minDwell: 10,
  workerWait: 60,
  coordinatorWait: 60,
  maxFailures: 3,
  tokenMinutes: 60,
  traceSteps: 200,
} as const;
/** On a host without a GPU, `--check` assumes that a job of this many workers is meant for other nodes' GPUs. */
const MIN_GPU_JOB_WORKERS = 8;
/** This warning rests on measurements with AVX2: docs/design-notes.md#mixed-precision. */
const EMULATED_BF16_WARNING =
  'This hardware has no native bf16, so operands are rounded to bf16 and computed in fp32. ' +
  '--precision=fp32 is faster here.';

/**
 * Turns the flags of `launch` (which starts workers) or `serve` (which waits for them) into a job, and runs its
 * coordinator in this process. `caller` is the program that uses the library, if any. `scheduled` is set under a
 * launcher such as Slurm, whose processes (tasks) form its `group` and may restart an `earlier` attempt.
 *
 * It locks the run's folder, finds the checkpoint to resume and the hardware, and resolves the recipe. It returns early
 * if the run is finished, or after --check has printed the recipe. Otherwise it prints its warnings and trains.
 */
export async function coordinate(
  userFlags: LaunchFlags,
  command: 'launch' | 'serve',
  reporter: Reporter,
  caller: Caller | undefined,
  scheduled: ScheduledJob | undefined,
  planner?: Planner,
): Promise<number> {
  const { runDir = '', check = false } = userFlags;
  // A run continues in its own folder when a launcher repeats the command, or when --resume equals --run-dir.
  const continuesInPlace =
    scheduled !== undefined ||
    (runDir !== '' && userFlags.resume !== undefined && resolve(userFlags.resume) === resolve(runDir));
  using _lock = continuesInPlace && !check ? await lockRun(userFlags) : null;
  await using prefixLock = isS3Url(runDir) && !check ? lockPrefix(runDir, (line) => reporter.note(line)) : undefined;
  await prefixLock?.confirm();
  // `local` holds the flags with their s3:// runs replaced by downloaded folders.
  const local = await withLocalRuns(userFlags, (line) => reporter.warn(line));
  // Everything that can be wrong is found out before anything is started or written.
  if (userFlags.resume !== undefined && userFlags.pretrained !== undefined) {
    throw new UsageError(
      '--resume continues with the run’s own weights, so it cannot take --pretrained; pass one of the two',
    );
  }
  const earlier = continuesInPlace ? await earlierAttempt(local.runDir) : null;
  const plan = await planner?.(earlier);
  const group = plan?.group ?? scheduled?.group ?? null;
  // `resumeFlag` is only recorded in run.json. `resume` says where training continues.
  const resumeFlag = originalResume(earlier, userFlags);
  const resume = earlier?.resume ?? (local.resume === undefined ? null : resumePoint(local.resume, local.runs));
  const resumedRecipe = resume?.recipe ?? (earlier?.finished == null ? undefined : earlier.recipe);
  const flags = { ...local, ...plan?.flags, ...inputSwitches(local, resumedRecipe) };
  const device = deviceChoice(flags.device);
  // With `serve`, this host's GPUs do not matter: each worker brings its own.
  // A login node, which has no GPU, may check a command for the nodes that do.
  const isForOtherHost = flags.check === true && device === 'gpu';
  const localDevice = isForOtherHost ? 'auto' : device;
  const { gpus, problem: gpuWarning } = await chooseGpus(command === 'serve' ? 'cpu' : localDevice, process.env);
  // A restarted job may have other nodes than its earlier attempt.
  const isRestartedJob = earlier !== null && scheduled !== undefined;
  const usualWorkers = group?.numWorkers ?? numWorkersOf(flags.workers, isRestartedJob ? null : resume, gpus).value;
  const { value: hostPrecision } = autoPrecision(resume, gpus.slice(0, usualWorkers));
  const text =
    flags.recipeText ??
    recipeText(flags.recipe ?? (flags.resume === undefined ? undefined : resume?.recipe) ?? DEFAULT_RECIPE);
  // With --check, the standard output holds nothing but the recipe.
  const log = (level: 'note' | 'warn', line: string): void =>
    flags.check === true ? void process.stderr.write(`${line}\n`) : reporter[level](line);
  const unresolved = await recipeWithPretrained(text, flags, {
    resumed: resumedRecipe,
    // Rank 0 loads the weights, and downloads them itself if it runs on another host.
    withWeights: command === 'launch' && flags.check !== true,
    log,
  });
  const withPinnedTeacher = await withTeacher(unresolved, 'teacher.model' in flagValues(flags), log);
  const { model, teacher, data } = withPinnedTeacher;
  const detectorOrigins = [
    resume?.run,
    earlier?.folder,
    flags.recipe,
    model.initialWeights,
    teacher?.model,
    data.source,
  ];
  const { recipe: written, detector } = await withDetector(
    await withPlugins(withPinnedTeacher, flags),
    flags,
    detectorOrigins,
    log,
  );
  // A linear probe gets one worker by default, because every worker would compute all features for itself.
  const isLoneProbe =
    written.model.linearProbe === true && flags.workers === undefined && group === null && resume === null;
  const numWorkers = isLoneProbe ? 1 : usualWorkers;
  // "Open" means undecided: still `auto`. A new run on several hosts decides it by the hardware of the joining workers.
  const isHardwareOpen =
    command === 'serve' || group !== null || isForOtherHost || (flags.check === true && plan !== undefined);
  const isPrecisionOpen = isHardwareOpen && resume === null && written.precision === 'auto';
  // `written` is the recipe with the other flags applied. Applying them again would undo what the plugins resolved.
  const recipe = effectiveRecipe(
    written,
    { data: flags.data, check: flags.check },
    isPrecisionOpen ? 'fp32' : hostPrecision,
  );
  if (earlier !== null && isAlreadyDone(earlier, recipe, written)) {
    const report = { ...earlier.finished, complete: true, directory: flags.runUrl ?? earlier.folder, page: null };
    reporter.note(`The run in ${report.directory} is finished. To train it further, raise --epochs or --steps.`);
    caller?.emit('report', report);
    scheduled?.onReport(report);
    return 0;
  }
  if (command === 'launch' && resume === null) assertHasInitialWeights(recipe);
  const numMicroBatches = microBatchesFor(recipe, numWorkers, resume?.shards);
  const bind = listenAddress('--bind', flags.bind ?? tcpAddress(group?.address ?? LOOPBACK, '*'));
  const isOneHost = command === 'launch' && (group?.address ?? LOOPBACK) === LOOPBACK;
  const earlierChoice = earlier?.resume == null ? null : earlier.chosenWith;
  const isUserRecipe = userFlags.recipeText !== undefined || (flags.recipe !== undefined && existsSync(flags.recipe));
  const userValues = userValuesOf(flags, isUserRecipe ? text : null);
  const bf16BucketMegabytes = autoBf16BucketMegabytes(resume, gpus.length > 0 || device === 'gpu', userValues);
  const options: JobOptions = {
    recipe,
    detector: detector?.bytes,
    plugins: recipe.plugins,
    isPrecisionOpen,
    bf16BucketMegabytes,
    isHeadOpen: isHeadLayoutOpen(written) && suitsShardedHead(recipe, flags, numWorkers, numMicroBatches),
    device,
    numWorkers,
    numShards: numMicroBatches,
    memoryPlans: memoryPlans(recipe, numMicroBatches, 'model.recompute' in flagValues(flags)),
    membership: membershipOptions(recipe, flags, numWorkers, numMicroBatches),
    timeouts: parseTimeouts(flags, process.env),
    runs: { root: resolve(flags.runs), path: flags.runDir === undefined ? undefined : resolve(flags.runDir) },
    runUrl: flags.runUrl,
    prefixLock,
    resumePath: resume?.checkpoint ?? '',
    resumedRun: resume?.run ?? null,
    resumeFlag,
    chosenWith: plan?.chosenWith ?? earlierChoice ?? undefined,
    bind,
    scheduled: scheduled && { ...scheduled, group },
    resumesInPlace: earlier !== null,
    local: command === 'launch' ? localWorkers(recipe, numWorkers, gpus, flags, group) : null,
    access: accessOptions(flags, isOneHost ? null : bind),
    metrics: pageAccess(flags, flags.metricsPort),
    trace: traceOptions(flags),
    skipEmbeddings: flags.skipEmbeddings === true,
    circletVersion: CIRCLET_VERSION,
  };
  const beforeBatchFlag = flags.batchSize === undefined ? written : parseWrittenRecipe(text, flags.plugin);
  const rateAdvice = flags.batchSize === undefined ? null : unscaledRateAdvice(beforeBatchFlag, recipe);
  const withBuckets = bf16BucketMegabytes === undefined ? recipe : withBf16Buckets(recipe, bf16BucketMegabytes);
  const settingWarnings = [
    ...ignoredKeyWarnings(userValues, withBuckets),
    ...ignoredFlagWarnings(flags, command),
    ...conflictWarnings(userFlags, recipe),
    ...(resume === null ? emaWarnings(recipe) : []),
  ];
  for (const warning of settingWarnings) log('warn', check ? `warning: ${warning}` : warning);
  if (flags.check === true) {
    const usesGpus = device === 'gpu' || gpus.length > 0 || (device === 'auto' && numWorkers >= MIN_GPU_JOB_WORKERS);
    const idleGpus = usesGpus ? idleGpusWarning(beforeBatchFlag, recipe, numWorkers) : null;
    if (rateAdvice !== null) log('note', rateAdvice);
    if (idleGpus !== null) log('warn', `warning: ${idleGpus}`);
    process.stdout.write(
      formatJobRecipe({ ...options, recipe: withoutGraph(recipe) }, isPrecisionOpen ? 'auto' : recipe.precision),
    );
    return 0;
  }
  await ensureTensorflow(device, caller);
  printIntroduction(options, reporter);
  if (rateAdvice !== null) reporter.note(rateAdvice);
  if (resume?.shards != null && resume.shards !== numMicroBatches) {
    reporter.note(
      `The resumed run had ${resume.shards} micro-batches per step. ` +
        `BatchNorm statistics are now computed over ${recipe.batch.global / numMicroBatches} images.`,
    );
  }
  const changes = resume === null ? [] : changesOfOrder(readStoredRecipe(resume.recipe), recipe);
  if (changes.length > 0) {
    reporter.warn(
      `The images come in another order than in the resumed run (${changes.join(', ')}). ` +
        'Some may be trained twice and others skipped, and circlet audit will report that.',
    );
  }
  if (resume !== null && readStoredRecipe(resume.recipe).pluginsHash !== recipe.pluginsHash) {
    reporter.warn('The plugins differ from those of the resumed run. Training continues with the new ones.');
  }
  const weightsWarning = resume === null ? missingWeights(recipe) : null;
  for (const warning of [
    gpuWarning,
    weightsWarning,
    accessWarning(options.access, options.bind),
    pageWarning(options.metrics),
  ]) {
    if (warning !== null) reporter.warn(warning);
  }
  if (options.local !== null && recipe.precision === 'bf16' && !hasNativeBf16(gpus.slice(0, numWorkers)))
    reporter.warn(EMULATED_BF16_WARNING);
  return await runJob(options, reporter, null, caller);
}

/** Returns `faces` and `bgr`. A resumed run keeps its input, so `false` counts there only if the run began with it. */
function inputSwitches(
  { faces, bgr }: LaunchFlags,
  resumedRecipe: string | undefined,
): Pick<LaunchFlags, 'faces' | 'bgr'> {
  if (resumedRecipe === undefined) return { faces, bgr };
  const { data } = readStoredRecipe(resumedRecipe);
  return {
    faces: faces === false ? data.faces : faces,
    bgr: bgr === false ? data.normalization.bgr : bgr,
  };
}

function ignoredFlagWarnings({ trace, traceSteps, tensorflowLog }: LaunchFlags, command: 'launch' | 'serve'): string[] {
  const warnings: string[] = [];
  if (trace === undefined && traceSteps !== LAUNCH_DEFAULTS.traceSteps) {
    warnings.push('--trace-steps has no effect, because it needs --trace.');
  }
  if (command === 'serve' && tensorflowLog === true) {
    warnings.push('--tensorflow-log has no effect, because serve starts no workers.');
  }
  return warnings;
}

function localWorkers(
  { threads }: Recipe,
  numWorkers: number,
  gpus: readonly Gpu[],
  { tensorflowLog = false }: LaunchFlags,
  group: TaskGroup | null,
): LocalWorkers {
  if (group !== null) {
    const { own } = group;
    return { threads: threads ?? own.threads, gpus: own.gpus, verbose: tensorflowLog, numOwn: own.numWorkers };
  }
  return {
    threads: threadsOf(threads, undefined, numWorkers).value,
    gpus: gpus.slice(0, numWorkers).map(({ id }) => id),
    verbose: tensorflowLog,
  };
}

/**
 * Tells whether `head.sharded: auto` may split the class weights (the head) among the ranks. A sharded head forbids
 * adding workers. With more micro-batches than workers it uses gradient caching, which needs all losses
 * to take the same input.
 */
function suitsShardedHead(
  recipe: Recipe,
  { minWorkers, maxWorkers }: LaunchFlags,
  numWorkers: number,
  numMicroBatches: number,
): boolean {
  const isElastic = [minWorkers, maxWorkers].some((limit) => limit !== undefined && limit !== numWorkers);
  const inputs = recipe.losses.map(({ input }) => input);
  const hasOneInput = new Set(teacherLoss(recipe) === 'similarity' ? [...inputs, 'embeddings'] : inputs).size === 1;
  return numWorkers > 1 && !isElastic && (numMicroBatches === numWorkers || hasOneInput);
}

/** Returns the limits of elastic training. @throws UsageError when they exclude the initial number of workers */
function membershipOptions(
  recipe: Recipe,
  flags: LaunchFlags,
  numWorkers: number,
  numMicroBatches: number,
): JobOptions['membership'] {
  const minWorkers = wholeNumber('--min-workers', flags.minWorkers ?? 1, 1, numWorkers);
  const maxWorkers =
    flags.maxWorkers === undefined
      ? numMicroBatches
      : wholeNumber('--max-workers', flags.maxWorkers, numWorkers, numMicroBatches);
  return {
    minWorkers,
    maxWorkers,
    dwellMs: 1000 * flags.minDwell,
    waitMs: 1000 * flags.workerWait,
    coordinatorWaitMs: 1000 * flags.coordinatorWait,
    maxFailures: flags.maxFailures,
    hasFixedSize: recipe.head.sharded,
  };
}

/** Parses `--trace`. @throws UsageError if the file could never be written, so that this shows before training */
function traceOptions({ trace, traceSteps: numSteps }: LaunchFlags): TraceOptions | null {
  if (trace === undefined) return null;
  if (trace === true) return { path: undefined, numSteps };
  const path = resolve(trace);
  const isFolder = existsSync(path) && statSync(path).isDirectory();
  if (isFolder || !existsSync(dirname(path))) {
    throw new UsageError(`--trace: expected a file in a folder that exists, got '${trace}'`);
  }
  return { path, numSteps };
}

/** Prints the opening lines of a run, which describe its recipe, model and batches. */
function printIntroduction(options: JobOptions, reporter: Reporter): void {
  const { recipe, numWorkers, numShards: numMicroBatches, local, resumePath } = options;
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
  if (recipe.head.sharded && numWorkers > 1) reporter.note(headNote(recipe, numWorkers));
  if (local !== null) {
    const each = `${local.threads} thread${local.threads === 1 ? '' : 's'} each`;
    const gpus = local.gpus.length === 0 ? 'on the CPU' : `on GPU ${local.gpus.join(', ')}`;
    const { numTasks, numNodes } = options.scheduled?.group ?? {};
    const where =
      numTasks === undefined
        ? ''
        : ` in ${numTasks} tasks on ${numNodes} node${numNodes === 1 ? '' : 's'}; in this task`;
    reporter.note(`Starting ${numWorkers} worker${numWorkers === 1 ? '' : 's'}${where} ${gpus}, ${each}.`);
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
