import { type Gpu, gpuEnvironment, hasNativeBf16 } from '@circlet/tensorflow/hardware';
import { probeInGroup, type RuntimeFacts } from './worker-probe.ts';

/** One rank's results of a few short test trainings. JSON has no NaN, so a non-finite number arrives as null. */
export interface TrainingProbe extends RuntimeFacts {
  readonly trials: readonly {
    readonly name: string;
    readonly precision: 'fp32' | 'bf16' | 'fp16';
    readonly losses: readonly (number | null)[];
    /** How far each trained weight has moved. Only rank 0 reports it. */
    readonly update: readonly (number | null)[];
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
}

/** On the newest GPUs the driver first compiles every kernel from PTX. */
const TIMEOUT_MS = 30 * 60_000;

/**
 * These bounds on the relative errors lie between rounding noise and a real fault, as measured on a Zen 3 CPU.
 * Noise changed the loss by 1.1e-7 (fp32) or 1.5e-3 (bf16), and the update by 4.4e-6 (fp32) or 0.05 (bf16).
 * One wrong micro-batch out of two changed the loss by 0.086 and the update by 0.66.
 */
const TOLERANCES = {
  fp32: { loss: 1e-3, update: 0.03 },
  bf16: { loss: 0.03, update: 0.25 },
  fp16: { loss: 0.03, update: 0.25 },
} as const;

/** fp16 has tensor cores from Volta on. Older GPUs train in fp32. */
const VOLTA_COMPUTE_CAPABILITY = 7;

/**
 * Trains a tiny network with one worker on each device, and again with one worker on the CPU, and compares the results.
 *
 * @param devices - A null entry is a worker on the CPU, which lets tests run the comparison without a GPU.
 */
export async function runGpuTrial(devices: readonly (Gpu | null)[]): Promise<GpuTrial> {
  const gpus = devices.filter((device) => device !== null);
  const hasFp16 = gpus.every(({ capability }) => (capability ?? 0) >= VOLTA_COMPUTE_CAPABILITY);
  const precisionWithoutBf16 = hasFp16 ? 'fp16' : null;
  const mixedPrecision = gpus.length === 0 || hasNativeBf16(gpus) ? 'bf16' : precisionWithoutBf16;
  // This starts a worker for each target, and gives all results or the first error and its `rank`.
  const train = (
    targets: readonly (Gpu | null)[],
    { isReference }: { isReference: boolean },
  ): ReturnType<typeof probeInGroup<TrainingProbe>> =>
    probeInGroup(
      ['training', JSON.stringify({ numMicroBatches: devices.length, mixedPrecision, isReference })],
      targets.map((device) => gpuEnvironment(device?.id)),
      TIMEOUT_MS,
    );
  const failed = (device: Gpu | null | undefined, message: string): GpuTrial => {
    const failure = `${device ? `GPU ${device.id}` : 'The CPU'} could not train: ${message}`;
    return { passed: false, runtime: null, comparisons: [], failure };
  };
  const [groupResult, reference] = await Promise.all([
    train(devices, { isReference: false }),
    train([null], { isReference: true }),
  ]);
  if ('failed' in groupResult) return failed(devices[groupResult.rank ?? 0], groupResult.failed.message);
  if ('failed' in reference) return failed(null, reference.failed.message);
  const invisibleGpu = devices.find((device, rank) => device !== null && groupResult.found[rank]?.gpus === 0);
  if (invisibleGpu !== undefined) return failed(invisibleGpu, 'TensorFlow does not see it');
  const comparisons = compareTrials(groupResult.found, reference.found[0] as TrainingProbe);
  const { trials: _trials, ...runtime } = groupResult.found[0] as TrainingProbe;
  return { passed: comparisons.every(({ passed }) => passed), runtime, comparisons, failure: null };
}

export function compareTrials(ranks: readonly TrainingProbe[], reference: TrainingProbe): TrialComparison[] {
  return reference.trials.map(({ name, precision, losses, update }, index) => {
    const byRank = ranks.map(({ trials }) => trials[index]);
    const lossError = Math.max(
      ...byRank.flatMap((trial) =>
        losses.map((loss, step) => Math.abs((trial?.losses[step] ?? NaN) / (loss ?? NaN) - 1)),
      ),
    );
    const updateDifference = update.map((value, at) => (byRank[0]?.update[at] ?? NaN) - (value ?? NaN));
    const updateError = norm(updateDifference) / norm(update);
    const replicasAreEqual = new Set(byRank.map((trial) => trial?.weightsHash)).size === 1;
    const tolerance = TOLERANCES[precision];
    // A NaN fails both comparisons.
    const passed = replicasAreEqual && lossError <= tolerance.loss && updateError <= tolerance.update;
    return { name, precision, lossError, updateError, replicasAreEqual, passed };
  });
}

function norm(values: readonly (number | null)[]): number {
  return Math.sqrt(values.reduce<number>((sum, value) => sum + (value ?? NaN) ** 2, 0));
}
