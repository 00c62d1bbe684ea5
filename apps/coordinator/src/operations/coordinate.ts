import { existsSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { CIRCLET_VERSION, UsageError } from '@circlet/common';
import { assertNotNeeded, bucketLimitOf, workingPathOf } from '@circlet/common/internal';
import { tcpAddress } from '@circlet/protocol';
import { isHeadLayoutOpen, isPairLevel, memoryPlans, type Recipe, teacherLoss, withBf16Buckets } from '@circlet/recipe';
import {
  dryRunWarnings,
  howToTrainFurther,
  lossWarnings,
  recipeFingerprint,
  whyIncomparable,
} from '@circlet/recipe/internal';
import { pageAccess } from '@circlet/security';
import { isS3Url, lockPrefix } from '@circlet/storage';
import { codeHash } from '@circlet/worker/tasks';
import { lineageOf } from '../cluster/settings/lineage.ts';
import type { Caller } from '../caller.ts';
import type { LocalWorkers } from '../cluster/processes/worker-processes.ts';
import { autoBf16BucketMegabytes, threadsOf } from '../cluster/settings/defaults.ts';
import { assertHasInitialWeights, assertNamesWeights } from '../cluster/settings/effective-recipe.ts';
import { microBatchesFor, workerLimits } from '../cluster/settings/micro-batches.ts';
import { flagValues, type KeyValues } from '../cluster/settings/recipe-overrides.ts';
import { cameraOrderWarning } from '../cluster/settings/batch-order.ts';
import { batchNormNote, chosenChanges, describeChanges, explainRefusal } from '../cluster/settings/resume-changes.ts';
import { ensureTensorflow } from '../cluster/processes/ensure-tensorflow.ts';
import {
  conflictWarnings,
  emaWarnings,
  ignoredKeyWarnings,
  normalizationWarnings,
  userValuesOf,
} from '../cluster/settings/ignored-settings.ts';
import { listenAddress, wholeNumber } from '../cluster/settings/parse-values.ts';
import { parseTimeouts } from './timeout-flags.ts';
import type { JobOptions, ScheduledJob, TaskGroup } from '../cluster/job/job-options.ts';
import { runJob } from '../cluster/job/run-job.ts';
import { isAlreadyDone, otherCodeWarning } from '../cluster/launchers/restart.ts';
import { createRunDirectory } from '../cluster/run-folder/run-directory.ts';
import { lockRun } from '../cluster/run-folder/run-lock.ts';
import { provisionalCopy } from '../cluster/storage/working-copy.ts';
import { LOOPBACK } from '../cluster/launchers/task.ts';
import type { Reporter } from '../cluster/output/reporter.ts';
import { currentResumeCommand } from '../cluster/output/resume-command.ts';
import { NodeFaultError } from '../errors.ts';
import { accessOptions } from './access-flags.ts';
import { mlflowTarget } from '../cluster/telemetry/mlflow/client.ts';
import type { TraceOptions } from '../cluster/telemetry/timeline/run-timeline.ts';
import { assertBatchNormHasImages, batchAdvice, hasBatchNorm } from './batch-advice.ts';
import { printCheck, printStart } from './launch-messages.ts';
import { type LaunchFlags, launchLog, type Planner, type ResolvedLaunch, resolveLaunch } from './resolve-launch.ts';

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

/**
 * Turns the flags of `launch` (which starts workers) or `serve` (which waits for them) into a job, and runs its
 * coordinator in this process. Returns the exit code. With --check, it only prints the recipe.
 *
 * @param caller - The program that uses Circlet as a library, if any.
 * @param scheduled - It is set under a launcher such as Slurm, which repeats the command after a preemption.
 * @param planner - The callback with which `circlet train` chooses a recipe, once the hardware is known.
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
  const hasFolder = runDir !== '' && !isS3Url(runDir) && !check;
  const bucketLimit = check || isS3Url(runDir || userFlags.runs) ? null : bucketLimitOf(runDir || userFlags.runs);
  const isMounted = bucketLimit !== null;
  using folderLock = hasFolder ? await lockRun(runDir) : null;
  await using s3Lock = isS3Url(runDir) && !check ? lockPrefix(runDir, (line) => reporter.note(line)) : undefined;
  await s3Lock?.confirm();
  using _workingCopy = isMounted && hasFolder ? await provisionalCopy(runDir) : null;

  // This finds the checkpoint to resume, the hardware and the recipe. `flags` are `userFlags` plus the planner's.
  const launch = await resolveLaunch({ userFlags, command, reporter, scheduled, continuesInPlace, isMounted }, planner);
  const { flags, earlier: earlierAttempt, resume, recipe, written: recipeWithAutoValues } = launch;
  if (earlierAttempt !== null && isAlreadyDone(earlierAttempt, recipe, recipeWithAutoValues)) {
    const directory = flags.runUrl ?? earlierAttempt.folder;
    const report = { ...earlierAttempt.finished, complete: true, directory, page: null };
    const advice = earlierAttempt.progress === null ? '' : ` ${howToTrainFurther(recipe, earlierAttempt.progress)}`;
    reporter.note(`The run in ${report.directory} is finished.${advice}`);
    caller?.emit('report', report);
    scheduled?.onReport(report);
    return 0;
  }
  // Without data, --check only prints a recipe, into which the user may then write the weights.
  if (resume === null && (!check || recipe.data.source !== null)) assertNamesWeights(recipe);
  if (command === 'launch' && resume === null) assertHasInitialWeights(recipe);

  const { options, userValues } = buildJob(launch, s3Lock);
  await assertBatchNormHasImages(recipe, options);
  const advice = batchAdvice(launch);
  const log = launchLog(launch);
  const warn = (warning: string): void => log('warn', check ? `warning: ${warning}` : warning);
  const changes = resume === null ? [] : chosenChanges(resume.trainedRecipe, recipe, recipeWithAutoValues);
  if (resume !== null) {
    for (const { isWarning, text } of describeChanges(changes, resume)) {
      if (isWarning) warn(text);
      else log('note', text);
    }
    // In a run the workers compare the fingerprints, because only they know the images.
    const newBest = check ? whyIncomparable(recipeFingerprint(resume.trainedRecipe), recipeFingerprint(recipe)) : null;
    const newStatistics = batchNormNote(resume, recipe, options.numMicroBatches);
    if (newStatistics !== null && (await hasBatchNorm(recipe))) log('note', newStatistics);
    if (newBest !== null) log('note', newBest);
  }
  const otherCode = check ? null : otherCodeWarning(resume?.run ?? earlierAttempt?.folder);
  if (otherCode !== null) warn(otherCode);
  const cameraOrder = cameraOrderWarning(recipe, options.numMicroBatches, resume);
  if (cameraOrder !== null && (await hasBatchNorm(recipe))) warn(cameraOrder);
  settingWarnings(launch, options, userValues).forEach(warn);
  if (flags.check === true) {
    await printCheck(launch, options, advice);
    return 0;
  }
  await ensureTensorflow(launch.device, caller);
  await printStart(launch, options, advice);
  const explain = resume === null ? undefined : explainRefusal.bind(null, changes, resume);
  const place = isMounted && runDir === '' ? await newMountedRun(options) : options;
  using newLock = place === options ? null : await lockRun(place.runUrl as string);
  if (isMounted)
    log(
      'note',
      `${place.runUrl} cannot ${bucketLimit}, so the run works in ${place.runs.path} until it ends, and copies its files with each checkpoint.`,
    );
  return await runJob({ ...place, folderLock: folderLock ?? newLock, explainRefusal: explain }, reporter, null, caller);
}

/** Gives a run without --run-dir its folder in a mounted bucket, and a local one to work in. @throws UsageError */
async function newMountedRun(options: JobOptions): Promise<JobOptions> {
  const { root } = options.runs;
  const runUrl = createRunDirectory({ root, recipeName: options.recipe.name, now: () => new Date() }).path;
  return { ...options, runUrl, runs: { root, path: await workingPathOf(runUrl), isLatest: true } };
}

/** Returns the job's options, and the recipe keys that the user has set. @throws UsageError */
function buildJob(
  launch: ResolvedLaunch,
  s3Lock: JobOptions['prefixLock'],
): { options: JobOptions; userValues: KeyValues } {
  const { userFlags, flags, command, scheduled, group: taskGroup, earlier: earlierAttempt, resume } = launch;
  const { recipe, written: recipeWithAutoValues, device, gpuIds, numWorkers } = launch;
  const numMicroBatches = microBatchesFor(recipe, numWorkers, keptMicroBatchSize(launch));
  const isHeadOpen = isHeadLayoutOpen(recipeWithAutoValues) && suitsShardedHead(recipe, numWorkers, numMicroBatches);
  const ownAddress = taskGroup?.address ?? LOOPBACK;
  const bind = listenAddress('--bind', flags.bind ?? tcpAddress(ownAddress, '*'));
  const isOneHost = command === 'launch' && ownAddress === LOOPBACK;
  const resumedAttempt = earlierAttempt?.resume == null ? null : earlierAttempt;
  const isUserRecipe = userFlags.recipeText !== undefined || (flags.recipe !== undefined && existsSync(flags.recipe));
  const userValues = userValuesOf(flags, isUserRecipe ? launch.text : null);
  const usesGpus = (taskGroup?.numGpus ?? gpuIds.length) > 0 || device === 'gpu';
  const bf16BucketMegabytes = autoBf16BucketMegabytes(resume, usesGpus, userValues);
  const resumedWorkers = resume?.wantedWorkers ?? resume?.workers ?? 0;
  const options: JobOptions = {
    recipe,
    detector: launch.detector,
    plugins: recipe.plugins,
    // The precision and the head's sharding may stay `auto` until the workers have joined.
    isPrecisionOpen: launch.isPrecisionOpen,
    bf16BucketMegabytes,
    isHeadAuto: recipeWithAutoValues.head.sharded === 'auto',
    device,
    numWorkers,
    wantedWorkers: userFlags.workers === undefined && resumedWorkers > numWorkers ? resumedWorkers : undefined,
    numMicroBatches,
    memoryPlans: memoryPlans(recipe, numMicroBatches, 'model.recompute' in flagValues(flags), numWorkers),
    membership: { ...membershipOptions(launch, numMicroBatches), isHeadOpen },
    xlaFailure: resume?.xlaFailure,
    timeouts: parseTimeouts(flags, process.env),
    runs: { root: resolve(flags.runs), path: flags.runDir === undefined ? undefined : resolve(flags.runDir) },
    runUrl: flags.runUrl,
    prefixLock: s3Lock,
    resumePath: resume?.checkpoint ?? '',
    resumedRun: resume?.run ?? null,
    lineage: lineageOf(launch),
    resumeFlag: launch.resumeFlag,
    // These are the flags from which `circlet train` chose the recipe, which a restart must repeat.
    chosenWith: launch.plan?.chosenWith ?? resumedAttempt?.chosenWith ?? undefined,
    bind,
    scheduled: scheduled && { ...scheduled, group: taskGroup },
    resumesInPlace: earlierAttempt !== null,
    local: command === 'launch' ? localWorkers(recipe, numWorkers, gpuIds, flags, taskGroup) : null,
    access: accessOptions(flags, isOneHost ? null : bind),
    metrics: pageAccess(flags, flags.metricsPort),
    mlflow: mlflowTarget(flags.mlflow, process.env),
    trace: traceOptions(flags),
    skipEmbeddings: flags.skipEmbeddings === true,
    circletVersion: CIRCLET_VERSION,
  };
  return { options, userValues };
}

/** A resumed run keeps its micro-batches on its own number of workers, unless a flag sets their size or unsets it. */
function keptMicroBatchSize({ flags, resume, numWorkers }: ResolvedLaunch): number | null {
  if (resume === null || 'batch.shardSize' in flagValues(flags)) return null;
  return (resume.workers ?? numWorkers) === numWorkers ? resume.microBatchSize : null;
}

/** Tells whether all losses over the global batch take the same input. Gradient caching otherwise gathers twice as much. */
function hasOneGatheredInput(recipe: Recipe): boolean {
  const inputs = recipe.losses.filter((loss) => recipe.head.sharded || isPairLevel(loss)).map(({ input }) => input);
  return new Set(teacherLoss(recipe) === 'similarity' ? [...inputs, 'embeddings'] : inputs).size <= 1;
}

/** Returns warnings about settings that have no effect or conflict with each other. */
function settingWarnings(
  launch: ResolvedLaunch,
  { bf16BucketMegabytes, access }: JobOptions,
  userValues: KeyValues,
): string[] {
  const { userFlags, flags, command, recipe, resume } = launch;
  const withBuckets = bf16BucketMegabytes === undefined ? recipe : withBf16Buckets(recipe, bf16BucketMegabytes);
  return [
    ...ignoredKeyWarnings(userValues, withBuckets),
    ...ignoredFlagWarnings(flags, command, access),
    ...conflictWarnings(userFlags, recipe),
    ...normalizationWarnings(userValues, recipe),
    ...lossWarnings(recipe),
    ...(resume === null ? emaWarnings(recipe) : []),
    ...(flags.check === true ? dryRunWarnings(recipe) : []),
  ];
}

function ignoredFlagWarnings(
  { trace, traceSteps, tensorflowLog }: LaunchFlags,
  command: 'launch' | 'serve',
  access: JobOptions['access'],
): string[] {
  const warnings: string[] = [];
  if (trace === undefined && traceSteps !== LAUNCH_DEFAULTS.traceSteps) {
    warnings.push('--trace-steps has no effect, because it needs --trace.');
  }
  if (command === 'serve' && tensorflowLog === true) {
    warnings.push('--tensorflow-log has no effect, because serve starts no workers.');
  }
  if (access.mode === 'plain' && access.tokenFile !== undefined) {
    warnings.push('--token-file is not written, because a plain run has no token. For one, pass --security=encrypted.');
  }
  return warnings;
}

function localWorkers(
  { threads }: Recipe,
  numWorkers: number,
  gpuIds: readonly string[],
  { tensorflowLog = false }: LaunchFlags,
  group: TaskGroup | null,
): LocalWorkers {
  if (group !== null) {
    const { own } = group;
    return { threads: threads ?? own.threads, gpus: own.gpus, verbose: tensorflowLog, numOwn: own.numWorkers };
  }
  return {
    threads: threadsOf(threads, undefined, numWorkers).value,
    gpus: gpuIds.slice(0, numWorkers),
    verbose: tensorflowLog,
  };
}

/**
 * Tells whether `head.sharded: auto` may split the class weights among the ranks. With more micro-batches than
 * workers it uses gradient caching.
 */
function suitsShardedHead(recipe: Recipe, numWorkers: number, numMicroBatches: number): boolean {
  const sharded = { ...recipe, head: { ...recipe.head, sharded: true } };
  return numWorkers > 1 && (numMicroBatches === numWorkers || hasOneGatheredInput(sharded));
}

/** Returns the limits of elastic training. @throws UsageError when they exclude the initial number of workers */
function membershipOptions(
  { recipe, flags, numWorkers, group }: ResolvedLaunch,
  numMicroBatches: number,
): JobOptions['membership'] {
  const faults = (group?.uncounted ?? []).map(({ rank, host, problem }) => `Task ${rank} on ${host}: ${problem}`);
  if (faults.length > 0 && (flags.minWorkers ?? 1) > numWorkers) {
    throw new NodeFaultError(
      `${faults.join(' ')} The other tasks have ${numWorkers} of the ${flags.minWorkers} GPUs that --min-workers asks for.`,
    );
  }
  const minWorkers = wholeNumber('--min-workers', flags.minWorkers ?? 1, 1, numWorkers);
  const { byDefault, atMost } = workerLimits(recipe, numWorkers, numMicroBatches);
  // The uncounted GPUs belong to the job, so the run must have room for them.
  const usualMax = faults.length > 0 ? atMost : byDefault;
  const maxWorkers = wholeNumber('--max-workers', flags.maxWorkers ?? usualMax, numWorkers, atMost);
  return {
    minWorkers,
    maxWorkers,
    dwellMs: 1000 * flags.minDwell,
    waitMs: 1000 * flags.workerWait,
    coordinatorWaitMs: 1000 * flags.coordinatorWait,
    maxFailures: flags.maxFailures,
    portRange: flags.portRange,
    hasShardedHead: recipe.head.sharded,
    ...(flags.check !== true && { codeHash: codeHash() }),
    allowsChangedImages: flags.allowChangedImages === true,
    resumeCommand: currentResumeCommand(recipe.plugins),
  };
}

/** Parses `--trace`. @throws UsageError if the file could never be written, so that this shows before training */
function traceOptions({ trace, traceSteps: numSteps, recipe, data }: LaunchFlags): TraceOptions | null {
  if (trace === undefined) return null;
  if (trace === true) return { path: undefined, numSteps };
  const path = resolve(trace);
  const isFolder = existsSync(path) && statSync(path).isDirectory();
  if (isFolder || !existsSync(dirname(path))) {
    throw new UsageError(`--trace: expected a file in a folder that exists, got '${trace}'`);
  }
  assertNotNeeded('--trace', path, [recipe, data]);
  return { path, numSteps };
}
