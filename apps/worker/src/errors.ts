import { hostname } from 'node:os';
import { CircletError, messageOf } from '@circlet/common';
import { FIREWALL_ADVICE, isPassingFault, networkTest } from '@circlet/common/internal';
import { hostAndPort } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';

/** The coordinator does not answer. */
export class CoordinatorUnreachableError extends CircletError {
  readonly code = 'CIRCLET_WORKER_COORDINATOR_UNREACHABLE';

  constructor(address: string, reason: string) {
    super(
      `${hostname()} finds no coordinator at ${address}: ${reason}. Check the address, and that the coordinator runs. ${FIREWALL_ADVICE}.`,
    );
  }
}

/** The coordinator, or another program on its port, rejected this worker's handshake. */
export class TurnedAwayError extends CircletError {
  readonly code = 'CIRCLET_WORKER_TURNED_AWAY';
  /** A connection that closes without an answer may be that of a tunnel, or of another job that has the port for now. */
  readonly isPassing: boolean;

  constructor(address: string, reason: string, wasAnswered: boolean) {
    super(`the coordinator at ${address} rejected this worker: ${reason}`);
    this.isPassing = !wasAnswered;
  }
}

/** The coordinator refused this worker's `join` message, and gave the reason. */
export class JoinRefusedError extends CircletError {
  readonly code = 'CIRCLET_WORKER_REFUSED';

  constructor(reason: string) {
    super(`the coordinator refused this worker: ${reason}`);
  }
}

/** The coordinator ended the run, or has itself ended. */
export class RunAbortedError extends CircletError {
  readonly code = 'CIRCLET_WORKER_ABORTED';

  constructor(reason: string) {
    super(`the run has ended: ${reason}`);
  }
}

/** The coordinator was lost, and no other one took the run over. */
export class CoordinatorGoneError extends RunAbortedError {
  constructor(waitedSeconds: number, address: string, portRange: string | undefined) {
    const test = networkTest(hostAndPort(address).host, portRange);
    super(`the coordinator was lost and did not come back within ${waitedSeconds} s.${test}`);
  }
}

/** This worker was suspended or cut off for so long that the others continued without it. It joins again. */
export class LeftBehindError extends CircletError {
  readonly code = 'CIRCLET_WORKER_LEFT_BEHIND';

  constructor(reason: string) {
    super(`this worker was dropped from the run: ${reason}`);
  }
}

/** The generation was dissolved at once, so its running step is discarded. */
export class AbandonedError extends CircletError {
  readonly code = 'CIRCLET_WORKER_ABANDONED';

  constructor(generation: number, reason: string) {
    super(`generation ${generation} was abandoned: ${reason}`);
  }
}

/** The loss or gradient was not finite for too many batches in a row. */
export class NotFiniteError extends CircletError {
  readonly code = 'CIRCLET_WORKER_NOT_FINITE';

  /** @param evidence - The file that lists the batches. */
  constructor(step: number, inRow: number, evidence: string, precision: Recipe['precision']) {
    super(
      `the loss or gradient was not finite for ${inRow} batches in a row at step ${step}. ` +
        `None of them was applied, and ${evidence} lists their images. ${notFiniteAdvice(step, precision)}`,
    );
  }
}

function notFiniteAdvice(numUpdates: number, precision: Recipe['precision']): string {
  const overflow = 'fp16 overflows above 65,504, so pass --precision=bf16 or --precision=fp32.';
  if (numUpdates > 0) {
    const slower = 'Lower the learning rate, lengthen the warm-up or clip the gradient (optimizer.clipNorm).';
    return precision === 'fp16' ? `${slower} Also, ${overflow}` : slower;
  }
  const remedy =
    precision === 'fp16'
      ? overflow
      : `Check the initial weights, data.normalization and the loss's options${precision === 'bf16' ? ', or try --precision=fp32' : ''}.`;
  return `The initial weights give these values in ${precision}, before any update. ${remedy}`;
}

/** There was no memory for a tensor or an array. Other hosts may have more. */
export class OutOfMemoryError extends CircletError {
  readonly code = 'CIRCLET_WORKER_OUT_OF_MEMORY';

  constructor(cause: Error, advice: string) {
    super(`${describeOutOfMemory(cause)}; ${advice}`, { cause });
  }
}

/** This generation's micro-batches do not fit into the worker's memory. It keeps its weights for a generation with smaller ones. */
export class ShareTooLarge extends Error {}

/** A step with this worker's shard of the head does not fit into its memory. It keeps its rows for a generation with more workers. */
export class HeadTooLarge extends Error {}

/** The model fails on the size of this generation's micro-batches. The worker keeps its weights for a generation with the planned ones. */
export class ShareUnsupported extends Error {
  constructor(cause: unknown) {
    super(messageOf(cause).split('\n', 1).join(), { cause });
  }
}

/** Quotes the error's first line. The further lines of TensorFlow's message only describe its graph. */
export function describeOutOfMemory(cause: Error): string {
  return `ran out of memory (${cause.message.split('\n', 1).join()})`;
}

/** This worker's weights differ from the majority's again, so its host's memory or processor is faulty. */
export class ReplicaUnsoundError extends CircletError {
  readonly code = 'CIRCLET_WORKER_REPLICA_UNSOUND';

  constructor(rank: number, step: number, withinSteps: number, suspectDeviceModels: readonly string[]) {
    super(
      `rank ${rank}'s weights diverged from the majority before step ${step}, ` +
        `for the second time within ${withinSteps} steps. The worker is quarantined. ` +
        (suspectDeviceModels.length > 1
          ? `${mixedHardwareAdvice(suspectDeviceModels)}.`
          : "Test its host's RAM and CPU or GPU before you restart it."),
    );
  }
}

/** The ranks' copies of the weights differ, and no majority agrees on one. */
export class ReplicasUndecidedError extends CircletError {
  readonly code = 'CIRCLET_WORKER_REPLICAS_UNDECIDED';

  constructor(step: number, fingerprints: readonly string[], suspectDeviceModels: readonly string[]) {
    const found = fingerprints.map((fingerprint, rank) => `${fingerprint} on rank ${rank}`).join(', ');
    super(
      `the workers' weights diverged before step ${step} (${found}), and no majority agrees. ` +
        `The evidence is in the run's folder. ${suspectDeviceModels.length > 1 ? mixedHardwareAdvice(suspectDeviceModels) : 'Test the memory of these hosts'}, ` +
        'then resume from the last checkpoint, on which all of them agreed.',
    );
  }
}

function mixedHardwareAdvice(devices: readonly string[]): string {
  return (
    `The likely cause is that the workers use different devices (${devices.join(', ')}), ` +
    "which can round the optimizer's update differently. Use workers with one kind of device"
  );
}

/** A deterministic run would resume on hosts that round differently from those that wrote the checkpoint. */
export class OtherArithmeticError extends CircletError {
  readonly code = 'CIRCLET_WORKER_OTHER_ARITHMETIC';

  /** @param differing - The differences, each as `property: here, there`. */
  constructor(differing: readonly string[]) {
    super(
      "the recipe is deterministic, but these hosts' numerics differ from those that wrote the checkpoint: " +
        `${differing.join('; ')}. Resume with the same hardware and TensorFlow, which CIRCLET_TENSORFLOW_DIR selects, ` +
        'or into another --run-dir with --set=deterministic=false.',
    );
  }
}

/** The checkpoint to resume is past the run's last step. */
export class TrainedFurtherError extends CircletError {
  readonly code = 'CIRCLET_WORKER_TRAINED_FURTHER';

  constructor(step: number, totalSteps: number, advice: string) {
    super(
      `the checkpoint has already trained ${step} steps, but the run asks for only ${totalSteps}. ` +
        `${advice} Or name an earlier checkpoint with --resume.`,
    );
  }
}

/** The ranks' hashes of the weights differ at every step although the weights do not, so the hashing is faulty. */
export class ReplicasUnsteadyError extends CircletError {
  readonly code = 'CIRCLET_WORKER_REPLICAS_UNSTEADY';

  constructor(step: number, inRow: number) {
    super(
      `the hashes of the weights differed at ${inRow} step commits in a row before step ${step}, ` +
        "but a full comparison found no difference. Test the hosts' RAM and CPUs or GPUs, " +
        'then resume from the last checkpoint.',
    );
  }
}

/** Returns whether an error lasts until the user corrects it, as one of the data, recipe, checkpoint or installation. */
export function isUserError(error: unknown): boolean {
  const { code, fault } = error as { code?: unknown; fault?: unknown };
  if (fault === 'driver') return false;
  return typeof code === 'string' && USER_ERRORS.some((prefix) => code.startsWith(prefix)) && !isPassingFault(error);
}

const USER_ERRORS = [
  'CIRCLET_DATA_',
  'CIRCLET_RECIPE_',
  'CIRCLET_PLUGIN_',
  'CIRCLET_TENSORFLOW_TRACE_',
  'CIRCLET_CHECKPOINT_',
  'CIRCLET_BACKBONE_',
  'CIRCLET_WEIGHTS_',
  'CIRCLET_LOSS_',
  'CIRCLET_EVALUATION_',
  'CIRCLET_PROTOCOL_VERSION',
  'CIRCLET_SECURITY_',
  'CIRCLET_TRAINING_PLAN',
  'CIRCLET_TRAINING_STATE',
  'CIRCLET_TENSORFLOW_DEVICE',
  'CIRCLET_TENSORFLOW_LOAD',
  'CIRCLET_TENSORFLOW_INSTALL',
  'CIRCLET_TENSORFLOW_MISSING',
  'CIRCLET_COORDINATOR_PORT_IN_USE',
  'CIRCLET_WORKER_USAGE',
  'CIRCLET_WORKER_GPU_UNUSABLE',
  'CIRCLET_WORKER_EMBEDDINGS_',
  'CIRCLET_WORKER_REFUSED',
  'CIRCLET_WORKER_OTHER_ARITHMETIC',
  'CIRCLET_WORKER_TRAINED_FURTHER',
  'CIRCLET_WORKER_TURNED_AWAY',
];
