// Resolves the flags of `launch` and `serve` in three steps: where the run starts, its hardware, and its recipe. A run
// can continue in two ways. --resume names a checkpoint. Or a scheduler such as Slurm restarts the same command, which
// finds its own earlier attempt in --run-dir. That attempt's checkpoint wins over --resume.
import { CircletError, readable, UsageError } from '@circlet/common';
import type { Recipe, WrittenRecipe } from '@circlet/recipe';
import { RANDOM_START } from '@circlet/recipe/internal';
import {
  chooseGpus,
  type DeviceChoice,
  type DeviceError,
  type Gpu,
  type GpuSelection,
} from '@circlet/tensorflow/hardware';
import { indexOf } from '@circlet/tensorflow/internal';
import { whyLoneGpu } from '../cluster/settings/lone-gpu.ts';
import { type SavedRun, savedRun } from '../cluster/settings/resume-changes.ts';
import { defaultRecipe, withStoredValues } from '../cluster/settings/built-in-recipe.ts';
import { resumePoint } from '../cluster/settings/resume-point.ts';
import { autoPrecision, numWorkersOf } from '../cluster/settings/defaults.ts';
import { assertMounted, effectiveRecipe, readStoredRecipe, recipeText } from '../cluster/settings/effective-recipe.ts';
import { flagValues, type RecipeFlags } from '../cluster/settings/recipe-overrides.ts';
import { type FaceFlags, withDetector } from '../cluster/settings/face-detector.ts';
import { deviceChoice } from '../cluster/settings/parse-values.ts';
import { withPlugins } from '../cluster/settings/recipe-plugins.ts';
import { withRunDefaults } from '../cluster/settings/run-defaults.ts';
import { otherSampleNote } from '../cluster/settings/sample-seed.ts';
import { withTeacher } from './teacher.ts';
import type { TimeoutFlags } from './timeout-flags.ts';
import type { ScheduledJob, TaskGroup } from '../cluster/job/job-options.ts';
import { assertRunIsThere, type EarlierAttempt, earlierAttempt, originalResume } from '../cluster/launchers/restart.ts';
import type { HostFlags } from '../cluster/launchers/ssh/host-list.ts';
import type { TaskFlags } from '../cluster/launchers/task.ts';
import type { Reporter } from '../cluster/output/reporter.ts';
import type { AccessFlags } from './access-flags.ts';
import { recipeWithPretrained } from './pretrained/fill-recipe.ts';
import { withLocalRuns } from '../cluster/storage/download-run.ts';

/** The options of `launch` and `serve`, which commands/launch.ts describes. Times are in seconds. */
export interface LaunchFlags extends RecipeFlags, FaceFlags, AccessFlags, TimeoutFlags, TaskFlags, HostFlags {
  readonly rendezvousTimeout: number;
  readonly recipe?: string;
  /** Further data sets to train on, each as `PATH` or `PATH,weight=N`. */
  readonly moreData?: readonly string[];
  /** Verification sets to score during training, each as `PATH`, `PATH,pairs=FILE` or `PATH,kind=KIND`. */
  readonly validateOn?: readonly string[];
  /** The YAML of a recipe made by `train` or a program. It replaces `recipe` and has no flag. */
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
  readonly allowChangedImages?: boolean;
  readonly runs: string;
  readonly runDir?: string;
  readonly bind?: string;
  readonly metricsPort: number;
  readonly mlflow?: string;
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

interface LaunchRequest {
  readonly userFlags: LaunchFlags;
  readonly command: 'launch' | 'serve';
  readonly reporter: Reporter;
  /** This is set under a launcher such as Slurm or torchrun. */
  readonly scheduled: ScheduledJob | undefined;
  /** Whether --run-dir may hold an earlier attempt, which this job continues. */
  readonly continuesInPlace: boolean;
  /** Whether the run's folder is in a mounted bucket. */
  readonly isMounted: boolean;
}

interface Start extends LaunchRequest {
  /** The user's flags, completed by the planner, and with s3:// runs replaced by downloaded folders. */
  readonly flags: LaunchFlags & { readonly runUrl?: string };
  readonly earlier: EarlierAttempt | null;
  readonly plan: Awaited<ReturnType<Planner>> | undefined;
  /** The processes that a launcher such as Slurm has started, or null for a single one. */
  readonly group: TaskGroup | null;
  /** The checkpoint to continue from: the earlier attempt's, or else that of --resume. */
  readonly resume: SavedRun | null;
  /** The --resume that the run began with. It is only recorded in run.json. */
  readonly resumeFlag: string | null;
  /** The recipe file of the resumed or finished run. */
  readonly storedRecipeFile: string | undefined;
}

interface Hardware {
  readonly device: DeviceChoice;
  readonly gpus: readonly Gpu[];
  /** The entries of CUDA_VISIBLE_DEVICES that workers get: those of `gpus`, and then those of dead GPUs. */
  readonly gpuIds: readonly string[];
  readonly gpuWarning: string | null;
  /** The number of workers, unless the recipe is a linear probe. */
  readonly usualWorkers: number;
  /** What `precision: auto` means on this host. */
  readonly hostPrecision: Recipe['precision'];
  /** Whether workers may run on other hosts, whose hardware is unknown here. */
  readonly mayTrainElsewhere: boolean;
}

interface LoadedRecipe {
  /** The recipe's YAML, before any flag is applied. */
  readonly text: string;
  /** The recipe with the flags applied. It may still hold `auto` values. */
  readonly written: WrittenRecipe;
  /** The face detector's file. */
  readonly detector: Uint8Array | undefined;
}

export interface ResolvedLaunch extends Start, Hardware, LoadedRecipe {
  /** The recipe to train, with its `auto` values resolved. */
  readonly recipe: Recipe;
  readonly numWorkers: number;
  /** Why this host's GPUs together would be slower than one of them, if no flag has chosen their number. */
  readonly loneGpuReason: string | null;
  /** Whether the hardware of the joining workers will decide the precision. `recipe` says fp32 until then. */
  readonly isPrecisionOpen: boolean;
}

export async function resolveLaunch(request: LaunchRequest, planner: Planner | undefined): Promise<ResolvedLaunch> {
  const start = await findStart(request, planner);
  const hardware = await findHardware(start);
  const { text, written, detector } = await loadRecipe(start);
  const { flags, group, resume } = start;
  // A linear probe gets one worker by default, because every worker would compute all features for itself.
  const isLoneProbe =
    written.model.linearProbe === true && flags.workers === undefined && group === null && resume === null;
  const isPrecisionOpen = hardware.mayTrainElsewhere && resume === null && written.precision === 'auto';
  const precision = isPrecisionOpen ? 'fp32' : hardware.hostPrecision;
  if (start.earlier?.resume != null) assertMounted(written, start.earlier.recipe);
  // `written` already has all flags applied. Only two are passed again, as the rest would undo the plugins' changes.
  const recipe = effectiveRecipe(written, { data: flags.data, check: flags.check }, precision);
  const loneGpuReason = group === null ? whyLoneGpu(recipe, hardware.gpus, flags) : null;
  const numWorkers = isLoneProbe || (loneGpuReason !== null && resume === null) ? 1 : hardware.usualWorkers;
  return { ...start, ...hardware, text, written, detector, recipe, numWorkers, loneGpuReason, isPrecisionOpen };
}

async function findStart(request: LaunchRequest, planner: Planner | undefined): Promise<Start> {
  const { userFlags, reporter, scheduled, continuesInPlace, isMounted } = request;
  const { resumedBucket, ...downloaded } = await withLocalRuns(userFlags, (line) => reporter.warn(line), isMounted);
  // Everything that can be wrong is found out before anything is started or written.
  if (userFlags.resume !== undefined && userFlags.pretrained !== undefined) {
    throw new UsageError(
      '--resume continues with the run’s own weights, so it cannot take --pretrained; pass one of the two',
    );
  }
  const earlier = continuesInPlace ? await earlierAttempt(downloaded.runDir) : null;
  assertRunIsThere(scheduled?.overSsh?.needs ?? 'nothing', earlier, downloaded);
  const plan = await planner?.(earlier);
  const group = plan?.group ?? scheduled?.group ?? null;
  const resumeFlag = originalResume(earlier, userFlags);
  let resume = earlier?.resume ?? null;
  if (resume === null && downloaded.resume !== undefined) resume = resumePoint(downloaded.resume, downloaded.runs);
  // A finished attempt has a recipe even if its checkpoints were deleted.
  const finishedAttempt = earlier?.finished == null ? null : earlier;
  const storedRecipeFile = resume?.recipe ?? finishedAttempt?.recipe;
  const flags = { ...downloaded, ...plan?.flags, ...preprocessingFlags(downloaded, storedRecipeFile) };
  const saved = resume && { ...(await savedRun(resume)), ...(earlier?.resume == null && resumedBucket) };
  return { ...request, flags, earlier, plan, group, resume: saved, resumeFlag, storedRecipeFile };
}

/** Returns --faces and --bgr. A resumed run cannot turn them off. */
function preprocessingFlags(
  { faces, bgr }: LaunchFlags,
  storedRecipeFile: string | undefined,
): Pick<LaunchFlags, 'faces' | 'bgr'> {
  if (storedRecipeFile === undefined) return { faces, bgr };
  const { data } = readStoredRecipe(storedRecipeFile);
  return {
    faces: faces === false ? data.faces : faces,
    bgr: bgr === false ? data.normalization.bgr : bgr,
  };
}

async function findHardware({ flags, command, scheduled, earlier, plan, group, resume }: Start): Promise<Hardware> {
  const device = deviceChoice(flags.device);
  // --check is a dry run, which a login node without a GPU may do for the nodes that have one.
  const isForOtherHost = flags.check === true && device === 'gpu';
  const localDevice = isForOtherHost ? 'auto' : device;
  // With `serve`, this host's GPUs do not matter: each worker brings its own.
  const selection = await chooseGpus(command === 'serve' ? 'cpu' : localDevice, process.env).catch(
    (error: DeviceError): GpuSelection => {
      // A task without a working GPU still coordinates the others.
      if (group === null || error.fault !== 'driver') throw error;
      return { gpus: [], numInstalled: 0, problem: error.message };
    },
  );
  const { gpus, dead = [], problem: gpuWarning } = selection;
  const gpuIds = [...gpus.map((gpu) => (dead.length > 0 ? indexOf(gpu) : gpu.id)), ...dead];
  // A restarted job may have other nodes than its earlier attempt.
  const isRestartedJob = earlier !== null && scheduled !== undefined;
  const usualWorkers = group?.numWorkers ?? numWorkersOf(flags.workers, isRestartedJob ? null : resume, gpuIds).value;
  const { value: hostPrecision } = autoPrecision(resume, gpus.slice(0, usualWorkers));
  const isDryRunOfTrain = flags.check === true && plan !== undefined;
  const mayTrainElsewhere = command === 'serve' || group !== null || isForOtherHost || isDryRunOfTrain;
  return { device, gpus, gpuIds, gpuWarning, usualWorkers, hostPrecision, mayTrainElsewhere };
}

/** Reads the recipe, applies the flags, and fills in its pretrained model, teacher, plugins and face detector. */
async function loadRecipe(start: Start): Promise<LoadedRecipe> {
  const { flags, command, earlier, resume, storedRecipeFile } = start;
  const log = launchLog(start);
  const stored = storedRecipeFile === undefined ? null : readStoredRecipe(storedRecipeFile);
  // Only --resume defaults to the stored recipe. A restart builds its own again, which is then compared with that.
  const resumedFile = flags.resume === undefined ? undefined : resume?.recipe;
  const name = flags.recipe ?? resumedFile ?? defaultRecipe(flags, stored);
  const text = flags.recipeText ?? recipeText(name);
  let draft = await recipeWithPretrained(text, stored ? withStoredValues(flags, name, stored) : flags, {
    resumed: storedRecipeFile,
    // Rank 0 loads the weights, and downloads them itself if it runs on another host.
    withWeights: command === 'launch' && flags.check !== true,
    log,
  }).catch((error: unknown) => {
    const isOfRecipe = stored === null && flags.pretrained === undefined && flags.recipeText === undefined;
    if (isOfRecipe && error instanceof CircletError && error.code.startsWith('CIRCLET_HUB_'))
      error.message += ` ${RANDOM_START}`;
    throw error;
  });
  const folder = resume?.run ?? earlier?.folder;
  const resumed =
    folder === undefined ? undefined : { folder, teacher: stored?.teacher, isRestart: resumedFile === undefined };
  draft = await withTeacher(draft, 'teacher.model' in flagValues(flags), resumed, log);
  const { model, teacher, data } = draft;
  // A face detector may be stored with any of the runs, models and data sets that this run starts from.
  const origins = [resume?.run, earlier?.folder, flags.recipe, model.initialWeights, teacher?.model, data.source];
  const sampleNote = stored === null ? otherSampleNote(draft, name) : null;
  if (sampleNote !== null) log('note', sampleNote);
  const savedHash = draft.pluginsHash;
  draft = withRunDefaults(await withPlugins(draft, flags), stored);
  // A resume lists this among its changes.
  if (resume === null && savedHash !== undefined && savedHash !== draft.pluginsHash) {
    log(
      'warn',
      `${flags.check === true ? 'warning: ' : ''}The plugins have changed since this recipe was saved (pluginsHash ${readable(savedHash, 64)} → ${draft.pluginsHash ?? 'none'}), so this run may not repeat its results. Restore the plugins, or remove pluginsHash from the recipe to accept them.`,
    );
  }
  const { recipe: written, detector } = await withDetector(draft, flags, origins, log);
  return { text, written, detector: detector?.bytes };
}

/** Logs to the reporter, or under --check to the standard error, so that the standard output holds only the recipe. */
export function launchLog({ flags, reporter }: Start): (level: 'note' | 'warn', line: string) => void {
  return (level, line) => (flags.check === true ? void process.stderr.write(`${line}\n`) : reporter[level](line));
}
