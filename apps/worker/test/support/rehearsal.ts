import type { TrainingData } from '@circlet/training/loader';
import { stepPhases } from '../../src/loop/phases.ts';
import { initialProgress } from '../../src/loop/progress.ts';
import type { TrainingLoop } from '../../src/loop/training-loop.ts';
import { type FakeTrainer, fakeTrainer } from './fake-trainer.ts';
import { savingWithoutFiles } from './saving.ts';

interface Script {
  readonly totalSteps: number;
  readonly isFinite?: (batch: number) => boolean;
  /** Whether the vote after this many batches is to stop. */
  readonly stopsAfter?: number;
  /** Whether the vote after this many batches is to leave the generation. */
  readonly regroupsAfter?: number;
  /** Whether the vote after this many batches asks for a checkpoint. */
  readonly asksAfter?: number;
  /** The vote after this many batches is abandoned. */
  readonly abandonsAt?: number;
  /** Steps after which validation finds the best score so far. */
  readonly best?: readonly number[];
  /** The step at which validation has stalled. */
  readonly stallsAt?: number;
  readonly savesEvery?: number;
  /** Whether hashes of replicas differ at the n-th vote. */
  readonly differs?: (vote: number) => boolean;
  /** These two may fail a validation or the beginning of a checkpoint. */
  readonly validate?: (step: number) => Promise<void> | undefined;
  readonly onSave?: () => Promise<void> | undefined;
  readonly hasLeaver?: () => boolean;
  /** Default: 5. */
  readonly maxRefused?: number;
}

interface Rehearsal {
  readonly trainer: FakeTrainer;
  readonly loop: TrainingLoop;
  /** Steps at which a checkpoint was saved. */
  readonly saved: number[];
  /** How each was saved; `finish` where the loop waited for the writing. */
  readonly occasions: string[];
  /** Positions of the global order that were asked for. */
  readonly positions: number[];
  /** Steps that were refused, and the batches they were tried with. */
  readonly refused: (readonly [step: number, batch: number])[];
  /** Steps that were applied, and their batches. */
  readonly applied: (readonly [step: number, batch: number])[];
  /** Steps before which replicas were compared. */
  readonly settled: number[];
}

/** Returns one rank's training loop, whose parts follow the script and record what they are asked to do. */
export function rehearse(script: Script): Rehearsal {
  const {
    totalSteps,
    isFinite,
    stopsAfter,
    regroupsAfter,
    asksAfter,
    abandonsAt,
    best = [],
    stallsAt,
    savesEvery = 100,
    maxRefused = 5,
    differs = () => false,
    validate,
    onSave,
    hasLeaver = () => false,
  } = script;
  const trainer = fakeTrainer(isFinite);
  const saved: number[] = [];
  const occasions: string[] = [];
  const positions: number[] = [];
  const refused: [number, number][] = [];
  const applied: [number, number][] = [];
  const settled: number[] = [];
  let votes = 0;
  const data = {
    totalSteps,
    batches(position: number) {
      positions.push(position);
      return Promise.resolve([]);
    },
  } as unknown as TrainingData;
  const progress = initialProgress();
  const replicas = { settle: () => Promise.resolve(void settled.push(trainer.step)) };
  const validation = {
    isDue: () => true,
    async run() {
      await validate?.(trainer.step);
      if (best.includes(trainer.step)) progress.best = { step: trainer.step, score: 1 };
      if (trainer.step === stallsAt) progress.validationsSinceBest = Infinity;
    },
  };
  const parts = { trainer, progress, replicas, validation, hasLeaver };
  const saving = savingWithoutFiles(parts, { totalSteps, savesEvery }, async (action) => {
    await onSave?.();
    saved.push(trainer.step);
    occasions.push(action);
  });
  const loop: TrainingLoop = {
    trainer,
    data,
    progress,
    phases: stepPhases(() => undefined),
    shareInterruption: () => Promise.resolve(false),
    blankBatches: () => undefined,
    watchWait: () => ({ [Symbol.dispose]: () => undefined }),
    nextCommitFlags: () =>
      Promise.resolve({
        marks: new Float32Array(),
        mark() {
          if (abandonsAt === positions.length) throw new Error('abandoned');
        },
        outcome: () => ({
          stop: positions.length === stopsAfter,
          regroup: positions.length === regroupsAfter,
          save: positions.length === asksAfter,
          differ: differs(votes++),
        }),
      }),
    saving: { ...saving, finish: () => Promise.resolve(void occasions.push('finish')) },
    replicas,
    barrier: () => Promise.resolve(),
    onLoaded: () => undefined,
    precompileForResize: () => undefined,
    onCheckpointAgreed: () => void occasions.push('granted'),
    signal: new AbortController().signal,
    onStep: ({ step, batch }) => void applied.push([step, batch]),
    onSkipped: ({ step, batch }) => void refused.push([step, batch]),
    maxSkipped: maxRefused,
    flushSkippedBatches: () => Promise.resolve('runs/1/refused.jsonl'),
  };
  return { trainer, loop, saved, occasions, positions, refused, applied, settled };
}
