import type { StepPart, StepSketch } from '@circlet/protocol/internal';
import { type Gpu, gpuEnvironment, hasNativeBf16 } from '@circlet/tensorflow/hardware';
import { compareSteps, type PartComparison } from '../compare-steps.ts';
import { trialLimits } from '../error-limits.ts';
import { probeInGroup, type RuntimeFacts } from './worker-probe.ts';

/** One rank's results of a few short test trainings. JSON has no NaN, so a non-finite number arrives as null. */
export interface TrainingProbe extends RuntimeFacts {
  readonly trials: readonly {
    readonly name: string;
    readonly precision: 'fp32' | 'bf16' | 'fp16';
    readonly backbone?: string;
    readonly losses: readonly (number | null)[];
    readonly steps: readonly StepSketch[];
    readonly weightsHash: string;
  }[];
}

/** Compares one short training on the GPUs with the same training on the CPU. */
export interface TrialComparison {
  readonly name: string;
  readonly precision: string;
  /** The largest relative difference of a step's loss. */
  readonly lossError: number;
  /** The L2 distance between the two changes of the weights, relative to the CPU's change. */
  readonly updateError: number;
  /** The gradients, the update, the running statistics, the embeddings and the other results of the training. */
  readonly parts?: readonly PartComparison[];
  /** The part that went wrong first, from which the other wrong ones may follow. */
  readonly firstWrongPart?: StepPart | undefined;
  readonly replicasAreEqual: boolean;
  readonly passed: boolean;
}

export interface GpuTrial {
  readonly passed: boolean;
  /** The versions of TensorFlow and CUDA. This is null if no rank came to the end. */
  readonly runtime: RuntimeFacts | null;
  readonly comparisons: readonly TrialComparison[];
  /** This names the device that failed and gives its error. It is null if all of them trained. */
  readonly failure: string | null;
  /** If some trials have failed on the GPUs, these are the flags of `launch` with which they passed, or null if none helped. */
  readonly remedy?: readonly string[] | null;
  /** Whether the failed trials passed when they were repeated unchanged. No flag is then a remedy. */
  readonly isIntermittent?: boolean;
}

/** On the newest GPUs the driver first compiles every kernel from PTX. */
const TIMEOUT_MS = 30 * 60_000;

const LOSS_LIMITS = { fp32: 1e-3, bf16: 0.03, fp16: 0.03 } as const;

/** Each of these flags turns an optimization off, as the recipe's values beside it do. */
const REMEDIES: Readonly<Record<string, { turnsOff: keyof StepSketch['uses']; overrides: object }>> = {
  '--set=xla=false': { turnsOff: 'xla', overrides: { xla: false } },
  '--set=collective.bf16Buckets=null': { turnsOff: 'bf16Buckets', overrides: { 'collective.bf16Buckets': null } },
  '--precision=fp32': { turnsOff: 'mixedPrecision', overrides: { precision: 'fp32' } },
};

/** Returns whether a step ran without all that the remedy turns off, whether by these flags or by its recipe. */
export function followsRemedy({ uses }: StepSketch, remedy: readonly string[]): boolean {
  return Object.entries(REMEDIES).every(([flag, { turnsOff }]) => !(remedy.includes(flag) && uses[turnsOff]));
}

/** fp16 has tensor cores from Volta on. Older GPUs train in fp32. */
const VOLTA_COMPUTE_CAPABILITY = 7;

/**
 * Trains a tiny network with one worker on each device, and again with one worker on the CPU, and compares the results.
 *
 * @param devices - A null entry is a worker on the CPU, which lets tests run the comparison without a GPU.
 * @param onRepeat - This is called each time the failed trials are repeated, with the flags that are tried.
 */
export async function runGpuTrial(
  devices: readonly (Gpu | null)[],
  onRepeat?: (flags: readonly string[]) => void,
): Promise<GpuTrial> {
  const gpus = devices.filter((device) => device !== null);
  const hasFp16 = gpus.every(({ capability }) => (capability ?? 0) >= VOLTA_COMPUTE_CAPABILITY);
  const precisionWithoutBf16 = hasFp16 ? 'fp16' : null;
  const mixedPrecision = gpus.length === 0 || hasNativeBf16(gpus) ? 'bf16' : precisionWithoutBf16;
  // This starts a worker for each target, and gives all results or the first error and its `rank`.
  const train = (
    targets: readonly (Gpu | null)[],
    settings: { isReference: boolean; only?: string[]; overrides?: object },
  ): ReturnType<typeof probeInGroup<TrainingProbe>> =>
    probeInGroup(
      ['training', JSON.stringify({ numGpus: devices.length, mixedPrecision, seed: 1, ...settings })],
      targets.map((device) => gpuEnvironment(device?.id)),
      TIMEOUT_MS,
    );
  const failed = (device: Gpu | null | undefined, message: string): GpuTrial => {
    const failure = `${device ? `GPU ${device.id}` : 'The CPU'} could not train: ${message}`;
    return { passed: false, runtime: null, comparisons: [], failure };
  };
  const searchRemedy = async (expected: TrainingProbe): Promise<Pick<GpuTrial, 'remedy' | 'isIntermittent'>> => {
    const only = expected.trials.map(({ name }) => name);
    const passesWith = async (flags: readonly string[]): Promise<boolean> => {
      onRepeat?.(flags);
      const overrides = Object.assign({}, ...flags.map((flag) => REMEDIES[flag]?.overrides)) as object;
      const again = await train(devices, { isReference: false, only, overrides });
      return 'found' in again && compareTrials(again.found, expected).every(({ passed }) => passed);
    };
    const remedy = await findRemedy(passesWith);
    return remedy !== null && (await passesWith([])) ? { remedy: null, isIntermittent: true } : { remedy };
  };
  const deadlineMs = performance.now() + TIMEOUT_MS;
  const [groupResult, reference] = await Promise.all([
    train(devices, { isReference: false }),
    train([null], { isReference: true }),
  ]);
  if ('failed' in groupResult) {
    const crash = failed(devices[groupResult.rank ?? 0], groupResult.failed.message);
    // After a hang, each repetition could take as long again.
    if ('failed' in reference || performance.now() >= deadlineMs) return { ...crash, remedy: null };
    return { ...crash, ...(await searchRemedy(reference.found[0] as TrainingProbe)) };
  }
  if ('failed' in reference) return failed(null, reference.failed.message);
  const invisibleGpu = devices.find((device, rank) => device !== null && groupResult.found[rank]?.gpus === 0);
  if (invisibleGpu !== undefined) return failed(invisibleGpu, 'TensorFlow does not see it');
  const expected = reference.found[0] as TrainingProbe;
  const comparisons = compareTrials(groupResult.found, expected);
  const { trials: _trials, ...runtime } = groupResult.found[0] as TrainingProbe;
  const trials = expected.trials.filter((_trial, index) => comparisons[index]?.passed !== true);
  if (trials.length === 0) return { passed: true, runtime, comparisons, failure: null };
  return { passed: false, runtime, comparisons, failure: null, ...(await searchRemedy({ ...expected, trials })) };
}

/** Returns one flag with which the failed trials pass, or else all flags, or null if even those do not help. */
async function findRemedy(passesWith: (flags: readonly string[]) => Promise<boolean>): Promise<string[] | null> {
  const all = Object.keys(REMEDIES);
  const [likeliest = [], ...others] = all.map((flag) => [flag]);
  if (await passesWith(likeliest)) return likeliest;
  if (!(await passesWith(all))) return null;
  for (const flags of others) if (await passesWith(flags)) return flags;
  return all;
}

export function compareTrials(ranks: readonly TrainingProbe[], reference: TrainingProbe): TrialComparison[] {
  return reference.trials.map(({ name, backbone, losses, steps }, index) => {
    const byRank = ranks.map(({ trials }) => trials[index]);
    const precision = byRank[0]?.precision ?? 'fp32';
    const lossError = Math.max(
      ...byRank.flatMap((trial) =>
        losses.map((loss, step) => Math.abs((trial?.losses[step] ?? NaN) / (loss ?? NaN) - 1)),
      ),
    );
    const limits = trialLimits(precision === 'fp32', backbone);
    const partsOf = (numSteps: number): PartComparison[] =>
      compareSteps(
        byRank.map((trial) => trial?.steps.slice(0, numSteps) ?? []),
        [steps.slice(0, numSteps)],
        limits,
      );
    const parts = partsOf(steps.length);
    // A wrong update spoils every part of the next step, so the first step is searched first.
    const suspects = parts.every((part) => part.passed) ? [] : [...partsOf(1), ...parts];
    const firstWrongPart = suspects.find((part) => !part.passed)?.part;
    // The test for TF32 has only one kind of result.
    const updateError = parts.find(({ part }) => part === 'update')?.error ?? lossError;
    const replicasAreEqual = new Set(byRank.map((trial) => trial?.weightsHash)).size === 1;
    // A NaN fails the comparison.
    const passed = replicasAreEqual && lossError <= LOSS_LIMITS[precision] && firstWrongPart === undefined;
    return { name, precision, lossError, updateError, parts, firstWrongPart, replicasAreEqual, passed };
  });
}
