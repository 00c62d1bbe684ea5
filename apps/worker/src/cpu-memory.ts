// Linux kills a process that lacks memory, without an error that it could act on. So a CPU worker must know in advance
// whether a larger share of the batch fits.
import { cgroupLimits, usableMemoryBytes } from '@circlet/tensorflow/hardware';
import { freeUsableBytes } from '@circlet/tensorflow/internal';
import { ShareTooLarge } from './errors.ts';

/** An IResNet, a ResNet and a MobileFaceNet grow a worker by 1.1 to 1.4 times the estimate of their tensors. */
const OVERHEAD = 1.5;
/** A decoder process with a full cache of images takes about this much. */
const DECODER_BYTES = 200 * 2 ** 20;

interface HostMemory {
  /** The host's memory, or the limit of the job or container. */
  readonly usableBytes: number;
  /** The part of it that no program holds. */
  readonly freeBytes: number;
  /** The resident memory of this process. */
  readonly ownBytes: number;
}

/** Tests replace `root`. */
export function readHostMemory(root = '/'): HostMemory {
  return {
    usableBytes: usableMemoryBytes(cgroupLimits(root)),
    freeBytes: freeUsableBytes(root),
    ownBytes: process.memoryUsage.rss(),
  };
}

/** Returns the most that this process could still allocate, if no other program did. */
export function roomInHost({ usableBytes, freeBytes, ownBytes }: HostMemory = readHostMemory()): number {
  return Math.max(0, Math.min(freeBytes, usableBytes - ownBytes));
}

interface Generation {
  readonly rank: number;
  readonly members: readonly { readonly host: string }[];
}

/** A CPU worker's part of its host's memory. The parts of lost workers stay free, because TensorFlow would not give them back to their replacements. */
export class CpuMemory {
  readonly #read: () => HostMemory;
  /** What the worker and its decoders need without any tensor. */
  readonly #baseBytes: number;
  /** The numbers of this host's workers: those that it should have, and those in the last full generation. */
  #numPlanned = 1;
  #numWhenFull: number | undefined;

  /** Create it before the trainer. */
  constructor(numDecoders: number, read: () => HostMemory = readHostMemory) {
    this.#read = read;
    this.#baseBytes = read().ownBytes + numDecoders * DECODER_BYTES;
  }

  /** Counts this host's workers in a new generation. */
  enter({ rank, members }: Generation, plannedWorkers: number): void {
    const numTraining = members.filter(({ host }) => host === members[rank]?.host).length;
    if (members.length >= plannedWorkers) this.#numWhenFull = numTraining;
    const inProportion = Math.ceil((numTraining * plannedWorkers) / members.length);
    this.#numPlanned = Math.max(numTraining, this.#numWhenFull ?? inProportion);
  }

  fits(tensorBytes: number): boolean {
    return this.#shortage(tensorBytes) === null;
  }

  /** @throws ShareTooLarge */
  assertFits(tensorBytes: number): void {
    const shortage = this.#shortage(tensorBytes);
    if (shortage !== null) throw new ShareTooLarge(shortage);
  }

  #shortage(tensorBytes: number): string | null {
    const { usableBytes, freeBytes, ownBytes } = this.#read();
    const neededBytes = this.#baseBytes + OVERHEAD * tensorBytes;
    // Other programs may hold a part of the host's or the container's memory.
    const budgetBytes = Math.min(usableBytes / this.#numPlanned, ownBytes + freeBytes / this.#numPlanned);
    if (neededBytes <= budgetBytes) return null;
    const [needed, budget] = [neededBytes, budgetBytes].map((bytes) => (bytes / 2 ** 30).toFixed(1));
    return `would need about ${needed} GiB of memory, and its part of the host has ${budget} GiB`;
  }
}
