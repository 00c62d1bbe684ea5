import { readFileSync } from 'node:fs';
import type { Group } from '@circlet/collective';

/** The gradients of one training step. A 32-bit word holds one float32 value or two bfloat16 values. */
export interface StepTask {
  readonly type: 'bf16' | 'fp32';
  readonly numWords: number;
}

/** One rank's CPU time, user and system, in milliseconds. */
export interface StepCpuMs {
  /** The all-reduce, on all threads of the process. */
  readonly totalMs: number;
  /** The part of it that ran on the JavaScript thread. */
  readonly jsThreadMs: number;
  /** One plain copy of the same bytes, which all ranks make at the same time. */
  readonly copyMs: number;
}

/** Buckets have 25 MiB, like a recipe's default bfloat16 buckets. */
const BUCKET_WORDS = (25 * 1_048_576) / 4;

let input = new Float32Array(0);
let gradients = new Float32Array(0);

/** Copies and then all-reduces one step's gradients on this rank, and checks the sums. */
export async function timeStep(group: Group, { type, numWords }: StepTask): Promise<StepCpuMs> {
  if (!group.sharesMemory) throw new Error('--cpu needs shared memory, which these ranks could not map');
  // Each word holds a small integer, twice if it is a pair, so that the sums are exact in bfloat16.
  const wordOf = (value: number): number => {
    const bits = new Uint32Array(Float32Array.of(value).buffer)[0] as number;
    return type === 'bf16' ? (bits | (bits >>> 16)) >>> 0 : bits;
  };
  const pattern = (factor: number): Uint32Array =>
    Uint32Array.from({ length: 7 }, (_, index) => wordOf(factor * index));
  if (input.length !== numWords) {
    input = new Float32Array(numWords);
    gradients = new Float32Array(numWords);
    bytesOf(input).fill(bytesOf(pattern(1)));
  }
  const copy = await cpuTimeOf(group, () => Promise.resolve(gradients.set(input)));
  const reduce = await cpuTimeOf(group, async () => {
    for (let begin = 0; begin < numWords; begin += BUCKET_WORDS) {
      const bucket = gradients.subarray(begin, begin + BUCKET_WORDS);
      await group.allReduce(bucket, { name: 'bucket', bf16Pairs: type === 'bf16' });
    }
  });
  // The sums must begin with the expected pattern, and then repeat it.
  const [sums, expected] = [bytesOf(gradients), bytesOf(pattern(group.size))];
  const repeats = sums.subarray(expected.length).equals(sums.subarray(0, -expected.length));
  if (!repeats || !expected.equals(sums.subarray(0, expected.length)))
    throw new Error(`rank ${group.rank}: wrong sums`);
  return { ...reduce, copyMs: copy.totalMs };
}

async function cpuTimeOf(group: Group, work: () => Promise<void>): Promise<Omit<StepCpuMs, 'copyMs'>> {
  await group.barrier({ name: 'barrier' });
  const before = cpuClocks();
  await work();
  const after = cpuClocks();
  await group.barrier({ name: 'barrier' });
  return { totalMs: after.totalMs - before.totalMs, jsThreadMs: after.jsThreadMs - before.jsThreadMs };
}

function cpuClocks(): Omit<StepCpuMs, 'copyMs'> {
  // This call also brings Linux's count for the running thread up to date, which is the first field of schedstat, in nanoseconds.
  const { user, system } = process.cpuUsage();
  const threadNs = Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'utf8'));
  return { totalMs: (user + system) / 1000, jsThreadMs: threadNs / 1e6 };
}

function bytesOf({ buffer }: Float32Array | Uint32Array): Buffer {
  return Buffer.from(buffer);
}
