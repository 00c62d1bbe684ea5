import { BF16_BUCKET_MEGABYTES, type Recipe } from '@circlet/recipe';
import { type CgroupLimits, cgroupLimits, type Gpu, hasNativeBf16, usableCores } from '@circlet/tensorflow/hardware';
import type { ResumePoint } from './resume-point.ts';
import type { KeyValues } from './recipe-overrides.ts';
import { readRecipe } from './effective-recipe.ts';

/** A default of the command `circlet launch`, which starts a training run, with the reason that is shown for it. */
export interface Reasoned<T> {
  readonly value: T;
  readonly because: string;
}

const DEFAULT_WORKERS = 2;
/** A worker of the quick start needs this much memory; larger networks need more. */
const MIN_WORKER_BYTES = 1e9;

/** Returns the number of workers that `launch` starts, with the reason. */
export function numWorkersOf(
  flag: number | undefined,
  resume: ResumePoint | null,
  gpus: { readonly length: number },
  limits: CgroupLimits = cgroupLimits(),
): Reasoned<number> {
  if (flag !== undefined) return { value: flag, because: '--workers sets it' };
  const resumed = (gpus.length > 0 ? resume?.wantedWorkers : undefined) ?? resume?.workers;
  // Workers share a GPU only if the flag asks for that.
  if (resumed != null && (gpus.length === 0 || resumed <= gpus.length))
    return { value: resumed, because: `the resumed run ${resume?.run} had that many` };
  if (gpus.length > 0) return { value: gpus.length, because: 'each GPU gets one worker' };
  const capacity = Math.min(limits.cores ?? Infinity, (limits.memoryBytes ?? Infinity) / MIN_WORKER_BYTES);
  return capacity < DEFAULT_WORKERS
    ? { value: 1, because: "the cgroup's CPU or memory limit leaves no room for a second worker" }
    : { value: DEFAULT_WORKERS, because: 'two workers share the CPU cores when there is no GPU and no --workers' };
}

/** Returns each worker's threads. `configured` already includes the flag, which only words the reason. */
export function threadsOf(
  configured: number | null,
  threadsFlag: number | string | undefined,
  numWorkers: number,
): Reasoned<number> {
  if (configured !== null) {
    return { value: configured, because: threadsFlag === undefined ? 'the recipe sets it' : '--threads sets it' };
  }
  const allocated = allocatedCores(process.env);
  const cores = Math.min(allocated.cores, allocated.maxCores ?? Infinity);
  return { value: Math.max(1, Math.floor(cores / numWorkers)), because: `${cores} cores are divided by ${numWorkers}` };
}

/**
 * Returns the `cores` that this process shares with the job's other processes on its node, and the most that it may use
 * itself. Slurm enforces its allocation through the affinity or the cgroup only where a site has configured that.
 */
export function allocatedCores(environment: NodeJS.ProcessEnv): { cores: number; maxCores: number | null } {
  const count = (name: string): number | null =>
    /^[1-9]\d*$/.test(environment[name] ?? '') ? Number(environment[name]) : null;
  // A Slurm task is normally one process. Under torchrun it is several, which share that task's cores.
  const taskCores = count('SLURM_CPUS_PER_TASK');
  const isTorchrun = environment['LOCAL_WORLD_SIZE'] !== undefined && environment['SLURM_STEP_ID'] !== undefined;
  const sharedCores = Math.min(count('SLURM_CPUS_ON_NODE') ?? Infinity, (isTorchrun ? taskCores : null) ?? Infinity);
  return { cores: Math.min(usableCores(), sharedCores), maxCores: taskCores };
}

/** Returns what `precision: auto` means for workers on these GPUs, or on this CPU. A resumed run keeps its precision. */
export function autoPrecision(resume: ResumePoint | null, gpus: readonly Gpu[]): Reasoned<Recipe['precision']> {
  if (resume !== null) return { value: readRecipe(resume.recipe).precision, because: 'the resumed run used it' };
  const where = gpus.length === 0 ? 'the CPU' : 'the GPU';
  return hasNativeBf16(gpus)
    ? { value: 'bf16', because: `${where} has bf16` }
    : { value: 'fp32', because: `${where} has no bf16` };
}

/**
 * Returns the default size of the gradient buckets that a bf16 run all-reduces in bfloat16, like PyTorch's
 * `bf16_compress_hook`. A resumed run keeps its own. Both null and undefined mean no compression: null is the user's
 * choice of fp32 and is stored in the recipe, while undefined leaves the key out.
 *
 * @param userValues - The recipe keys that the user has set.
 */
export function autoBf16BucketMegabytes(
  resume: ResumePoint | null,
  usesGpus: boolean,
  userValues: KeyValues,
): number | null | undefined {
  if (resume !== null) {
    const { bf16Buckets } = readRecipe(resume.recipe).collective;
    return bf16Buckets === null ? null : bf16Buckets?.megabytes;
  }
  if (!usesGpus) return undefined;
  if (userValues['collective.wire'] === 'fp32') return null;
  const megabytes = userValues['collective.bucketMegabytes'];
  return typeof megabytes === 'number' ? megabytes : BF16_BUCKET_MEGABYTES;
}
