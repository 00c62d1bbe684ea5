import { readable } from '@circlet/protocol';
import * as z from 'zod';

/** The format version of the ledger, a run's log of trained samples. Increment it if old readers would misread it. */
export const LEDGER_FORMAT = 1;

/** A range that includes `begin` and excludes `end`. */
export type Range = [begin: number, end: number];

/** The settings that fix the order of all training samples, across epochs. A position is an index in that order. */
export interface PositionPlan {
  readonly seed: number;
  /** P×K draws P classes of K images. `cameras` varies their cameras, and `everyImage` draws without replacement. */
  readonly sampler:
    | 'shuffled'
    | 'class-balanced'
    | {
        readonly P: number;
        readonly K: number;
        readonly cameras?: boolean | undefined;
        readonly everyImage?: boolean | undefined;
      };
  /** The number of positions in one step. */
  readonly globalBatch: number;
  /** Every `unseenEvery`-th class, folder or image (`unseenBy`) is held out, unless that is 0 or the data has its own splits. */
  readonly unseenEvery: number;
  readonly unseenBy: 'class' | 'name' | 'folder' | 'image';
  readonly dataFingerprint: string;
  /** The number of images in the training classes. */
  readonly numImages: number;
  readonly stepsPerEpoch: number;
  readonly totalSteps: number;
  /**
   * After a resume with another batch size, the schedule is `steps` ahead of the step count, and batch b begins at the
   * position b × globalBatch + `samples`.
   */
  readonly offsets?: { readonly steps: number; readonly samples: number } | undefined;
}

/** Names what was NaN or infinite in a refused batch. */
export type NotFinite = 'loss' | 'gradient';

/** Returns which of the loss and the gradient made a batch be refused. */
export function notFiniteOf(skipped: { readonly loss: number; readonly gradientNorm: number }): NotFinite[] {
  return [
    ...(Number.isFinite(skipped.loss) ? [] : (['loss'] as const)),
    ...(Number.isFinite(skipped.gradientNorm) ? [] : (['gradient'] as const)),
  ];
}

/**
 * The run and generation that wrote a record. Runs count from 1, and each resume starts a new one. A generation is one
 * set of workers, like a rendezvous round of torchelastic. Generations that failed to form have no records.
 */
interface RecordOrigin {
  readonly run: number;
  readonly generation: number;
}

/** One line of the ledger. Positions count samples since the start, across epochs. Steps count weight updates. */
export type LedgerRecord =
  /** The header, which is the first record. */
  | { readonly kind: 'ledger'; readonly format: typeof LEDGER_FORMAT }
  /** A generation starts to train from the weights after `step` steps. Its first batch begins at `position`. */
  | (RecordOrigin & {
      readonly kind: 'began';
      /** The name of the run's output folder. */
      readonly folder: string;
      readonly workers: number;
      readonly step: number;
      readonly position: number;
      readonly plan: PositionPlan;
    })
  /** These steps and positions were rolled back. The range of steps is empty if all their batches had been refused. */
  | (RecordOrigin & { readonly kind: 'abandoned'; readonly steps: Range; readonly positions: Range })
  /** At least one rank applied these steps, after all ranks had agreed to each. */
  | (RecordOrigin & { readonly kind: 'trained'; readonly steps: Range; readonly positions: Range })
  /** All ranks refused this batch, because its loss or gradient was not finite. */
  | (RecordOrigin & {
      readonly kind: 'refused';
      readonly step: number;
      readonly positions: Range;
      readonly notFinite: readonly NotFinite[];
    })
  /** The image at this position was corrupt, and another was trained instead. Its later draws need no record. */
  | (RecordOrigin & {
      readonly kind: 'replaced';
      readonly position: number;
      readonly image: string;
      readonly replacement: string;
      readonly reason: string;
    })
  /** The run ended without a crash of its coordinator. `replaced` counts the run's records of that kind. */
  | (RecordOrigin & {
      readonly kind: 'ended';
      readonly how: 'complete' | 'stopped' | 'failed';
      readonly step: number;
      readonly position: number;
      readonly replaced: number;
    });

export type RecordOf<K extends LedgerRecord['kind']> = Extract<LedgerRecord, { readonly kind: K }>;

/** Validates a parsed line, and returns the record or its first problem. */
export function checkRecord(value: unknown): LedgerRecord | { readonly problem: string } {
  const result = record.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  return { problem: readable(`${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'no record'}`, /* maxLength */ 300) };
}

const nonNegative = z.int().min(0);
const positive = z.int().min(1);
const nonEmptyRange = z
  .tuple([nonNegative, nonNegative])
  .refine(([begin, end]) => begin < end, 'expected its begin before its end');
const possiblyEmptyRange = z
  .tuple([nonNegative, nonNegative])
  .refine(([begin, end]) => begin <= end, 'expected its end not before its begin');
const origin = { run: positive, generation: positive };

const plan = z.strictObject({
  seed: nonNegative,
  sampler: z.union([
    z.enum(['shuffled', 'class-balanced']),
    z.strictObject({ P: positive, K: positive, cameras: z.boolean().optional(), everyImage: z.boolean().optional() }),
  ]),
  globalBatch: positive,
  unseenEvery: nonNegative,
  // Ledgers of earlier releases lack this field.
  unseenBy: z.enum(['class', 'name', 'folder', 'image']).default('class'),
  dataFingerprint: z.string(),
  numImages: nonNegative,
  stepsPerEpoch: positive,
  totalSteps: positive,
  offsets: z.strictObject({ steps: z.int(), samples: z.int() }).optional(),
});

/** A refused batch must give a reason, or such a record could hide any gap. */
const notFinite = z
  .array(z.enum(['loss', 'gradient']))
  .min(1)
  .max(2);

const where = { step: nonNegative, position: nonNegative };
const replacementFields = { image: z.string(), replacement: z.string(), reason: z.string() };

const record: z.ZodType<LedgerRecord> = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('ledger'), format: z.literal(LEDGER_FORMAT) }),
  z.strictObject({ kind: z.literal('began'), ...origin, folder: z.string(), workers: positive, ...where, plan }),
  z.strictObject({ kind: z.literal('abandoned'), ...origin, steps: possiblyEmptyRange, positions: nonEmptyRange }),
  z.strictObject({ kind: z.literal('trained'), ...origin, steps: nonEmptyRange, positions: nonEmptyRange }),
  z.strictObject({ kind: z.literal('refused'), ...origin, step: nonNegative, positions: nonEmptyRange, notFinite }),
  z.strictObject({ kind: z.literal('replaced'), ...origin, position: nonNegative, ...replacementFields }),
  z.strictObject({
    kind: z.literal('ended'),
    ...origin,
    how: z.enum(['complete', 'stopped', 'failed']),
    ...where,
    replaced: nonNegative,
  }),
]);
