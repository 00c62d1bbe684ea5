import * as z from 'zod';
import { ProfileInvalidError } from './errors.ts';
import { MAX_EXCHANGED_BYTES, MAX_EXCHANGES, MAX_PROFILE_BYTES } from './limits.ts';

/**
 * The measured timing of one worker's training step, as profile.json stores it. It omits the few control flags
 * that the ranks all-reduce with the last gradient bucket, because their size is negligible.
 */
export interface StepProfile {
  readonly version: 1;
  /** A description of the model and the batch. */
  readonly name: string;
  /** Where and how the profile was measured. */
  readonly measured: {
    readonly when: string;
    readonly command: string;
    readonly engine: string;
    readonly machine: string;
    readonly workers: number;
    /** The threads of each worker, or null for TensorFlow's default. */
    readonly threads: number | null;
    /** The times are medians over this many steps. */
    readonly steps: number;
  };
  /** The number of images of one worker in one step. */
  readonly images: number;
  /** The type in which gradients travel between workers. */
  readonly wire: 'fp32' | 'bf16';
  /** The time spent waiting for data. */
  readonly dataSeconds: number;
  /** The time of the forward and backward pass, without waits for other workers. */
  readonly computeSeconds: number;
  /** The time of hashing the weights and computing the gradient's norm, which overlaps no all-reduce. */
  readonly settleSeconds: number;
  /** The time of the optimizer's update. */
  readonly applySeconds: number;
  /** The standard deviation of `computeSeconds` over the steps, as a fraction of it. */
  readonly computeSpread: number;
  /** The step's collective ops, in the order in which they start. */
  readonly exchanges: readonly Exchange[];
  /** The all-reduced gradients that PowerSGD could compress. Older profiles lack them. */
  readonly matrices?: readonly GradientMatrices[] | undefined;
}

/** `count` gradients that all have the shape [rows, columns] when they are reshaped to matrices. */
export interface GradientMatrices {
  readonly rows: number;
  readonly columns: number;
  readonly count: number;
}

/** One collective op of a step. */
export interface Exchange {
  /** The op's name in the compiled graph. */
  readonly name: string;
  readonly kind: 'allReduce' | 'allGather' | 'reduceScatter';
  /** A `bulk` op overlaps the backward pass, and an `urgent` one blocks it. */
  readonly lane: 'bulk' | 'urgent';
  /** The size in fp32 of one rank's input. */
  readonly bytes: number;
  /** The compute time from the start of the step until the input is ready. */
  readonly readySeconds: number;
}

const FLOAT32_BYTES = 4;

const seconds = z.number().nonnegative();
const schema: z.ZodType<StepProfile> = z.strictObject({
  version: z.literal(1),
  name: z.string(),
  measured: z.strictObject({
    when: z.string(),
    command: z.string(),
    engine: z.string(),
    machine: z.string(),
    workers: z.int().positive(),
    threads: z.int().positive().nullable(),
    steps: z.int().positive(),
  }),
  images: z.number().positive(),
  wire: z.enum(['fp32', 'bf16']),
  dataSeconds: seconds,
  computeSeconds: seconds.positive(),
  settleSeconds: seconds,
  applySeconds: seconds,
  computeSpread: z.number().nonnegative(),
  exchanges: z
    .array(
      z.strictObject({
        name: z.string(),
        kind: z.enum(['allReduce', 'allGather', 'reduceScatter']),
        lane: z.enum(['bulk', 'urgent']),
        bytes: z.number().nonnegative(),
        readySeconds: seconds,
      }),
    )
    .max(MAX_EXCHANGES),
  matrices: z
    .array(z.strictObject({ rows: z.int().positive(), columns: z.int().positive(), count: z.int().positive() }))
    .optional(),
});

/** Parses and validates profile.json, named `source` in errors. @throws ProfileInvalidError with all problems */
export function parseProfile(text: string, source: string): StepProfile {
  const invalid = (problem: string, options?: ErrorOptions) => new ProfileInvalidError(source, [problem], options);
  const bytes = Buffer.byteLength(text);
  if (bytes > MAX_PROFILE_BYTES) throw invalid(`${bytes} bytes, more than ${MAX_PROFILE_BYTES}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw invalid('invalid JSON', { cause });
  }
  const { success, data, error } = schema.safeParse(value);
  if (!success) {
    throw new ProfileInvalidError(
      source,
      error.issues.map(({ path, message }) => `${path.length === 0 ? 'the whole' : path.join('.')}: ${message}`),
    );
  }
  const exchanged = data.exchanges.reduce((sum, exchange) => sum + exchange.bytes, 0);
  if (exchanged > MAX_EXCHANGED_BYTES)
    throw invalid(`exchanges of ${exchanged} bytes, more than ${MAX_EXCHANGED_BYTES}`);
  const matrixBytes = (data.matrices ?? []).reduce(
    (sum, each) => sum + FLOAT32_BYTES * each.count * each.rows * each.columns,
    0,
  );
  if (matrixBytes > MAX_EXCHANGED_BYTES)
    throw invalid(`matrices of ${matrixBytes} bytes, more than ${MAX_EXCHANGED_BYTES}`);
  const late = data.exchanges.find(({ readySeconds }) => readySeconds > data.computeSeconds);
  if (late !== undefined) {
    throw invalid(`${late.name} ready after ${late.readySeconds} s, computing ends after ${data.computeSeconds} s`);
  }
  return data;
}
