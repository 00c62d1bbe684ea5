import type { TrainingData } from '@circlet/training/loader';
import { describe, expect, it } from 'vitest';
import { failure } from '../../../vitest.matchers.ts';
import { NotFiniteError } from '../src/errors.ts';
import { ReadsFailed } from '../src/loop/failed-reads.ts';
import { stepPhases } from '../src/loop/phases.ts';
import { decodeProgress, encodeProgress, initialProgress } from '../src/loop/progress.ts';
import { ValidationStopped } from '../src/loop/validation.ts';
import type { TrainingLoop } from '../src/loop/training-loop.ts';
import { type FakeTrainer, fakeTrainer } from './support/fake-trainer.ts';
import { trainOneAtATime as train } from './support/one-at-a-time.ts';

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
  /** Default: 5. */
  readonly maxRefused?: number;
}

interface Rehearsal {
  readonly trainer: FakeTrainer;
  readonly loop: TrainingLoop;
  /** Steps at which a checkpoint was saved. */
  readonly saved: number[];
  /** Why each was saved; `finish` where the loop waited for the writing. */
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

function rehearse(script: Script): Rehearsal {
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
  const loop: TrainingLoop = {
    trainer,
    data,
    progress: initialProgress(),
    phases: stepPhases(() => undefined),
    shareInterruption: () => Promise.resolve(false),
    blankBatches: () => undefined,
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
    validation: {
      isDue: () => true,
      run: () => Promise.resolve(),
      isBestAt: (step) => best.includes(step),
      get hasStalled() {
        return trainer.step === stallsAt;
      },
    },
    checkpoints: {
      isDue: (step) => step % savesEvery === 0,
      save(occasion) {
        saved.push(trainer.step);
        occasions.push(occasion);
        return Promise.resolve();
      },
      finish: () => Promise.resolve(void occasions.push('finish')),
    },
    replicas: {
      settle() {
        settled.push(trainer.step);
        return Promise.resolve();
      },
    },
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

describe('the training loop', () => {
  it('applies every step, and saves at the interval and at the end', async () => {
    const { trainer, loop, saved } = rehearse({ totalSteps: 5, savesEvery: 2 });
    expect(await train(loop)).toBe('complete');
    expect(trainer.log).toEqual(['apply 0', 'apply 1', 'apply 2', 'apply 3', 'apply 4']);
    expect(saved).toEqual([2, 4, 5]);
  });

  it('saves once after the step whose commit flags request it', async () => {
    const { loop, saved, occasions } = rehearse({ totalSteps: 5, asksAfter: 2 });
    expect(await train(loop)).toBe('complete');
    expect(saved).toEqual([2, 5]);
    expect(occasions).toEqual(['granted', 'asked', 'complete']);
  });

  it('skips a batch that is not finite, and repeats the step with the next batch', async () => {
    const { trainer, loop, positions, refused, applied } = rehearse({
      totalSteps: 3,
      isFinite: (batch) => batch !== 1,
    });
    expect(await train(loop)).toBe('complete');
    expect(trainer.log).toEqual(['apply 0', 'discard 1', 'apply 1', 'apply 2']);
    expect(positions).toEqual([0, 1, 2, 3]);
    expect(refused).toEqual([[1, 1]]);
    expect(applied).toEqual([
      [0, 0],
      [1, 2],
      [2, 3],
    ]);
    expect(loop.progress.position).toBe(4);
  });

  it('blames the precision and not the learning rate before the first update', async () => {
    const { loop } = rehearse({ totalSteps: 9, isFinite: () => false });
    const message = await train({ ...loop, precision: 'fp16' }).catch((error: Error) => error.message);
    expect(message).toMatch(/in fp16, before any update.*--precision=fp32/);
    expect(message).not.toContain('learning rate');
  });

  it('fails after five skipped batches in a row and names their file, but not after four', async () => {
    const { trainer, loop, saved, occasions } = rehearse({
      totalSteps: 9,
      isFinite: (batch) => batch < 2 || batch === 6,
    });
    const ended = train(loop);
    await expect(ended).rejects.toThrow(NotFiniteError);
    await expect(ended).rejects.toThrow(failure('CIRCLET_WORKER_NOT_FINITE', 5, 'step 3', 'runs/1/refused.jsonl'));
    expect(trainer.log.filter((entry) => entry.startsWith('apply'))).toEqual(['apply 0', 'apply 1', 'apply 2']);
    expect(trainer.log.slice(-5)).toEqual(Array.from({ length: 5 }, () => 'discard 3'));
    expect(saved).toEqual([]);
    // What is being written is not lost with the run.
    expect(occasions).toEqual(['finish']);
  });

  it("counts skipped batches across generations up to the recipe's limit", async () => {
    const isFinite = (batch: number): boolean => batch < 1;
    const { trainer, loop } = rehearse({ totalSteps: 9, isFinite, maxRefused: 2, regroupsAfter: 2 });
    expect(await train(loop)).toBe('drained');
    await expect(train(loop)).rejects.toThrow(failure('CIRCLET_WORKER_NOT_FINITE', 2, 'step 1'));
    expect(trainer.log).toEqual(['apply 0', 'discard 1', 'discard 1']);
  });

  it('passes the reason for each checkpoint', async () => {
    const complete = rehearse({ totalSteps: 5, savesEvery: 2, best: [3] });
    await train(complete.loop);
    expect(complete.occasions).toEqual(['due', 'best', 'due', 'complete']);
    const stopped = rehearse({ totalSteps: 5, savesEvery: 2, stopsAfter: 4 });
    await train(stopped.loop);
    expect(stopped.occasions).toEqual(['due', 'stopped']);
  });

  it('discards gradients from unequal weights, repairs the replicas and repeats the batch', async () => {
    const { trainer, loop, positions, applied, settled, saved } = rehearse({
      totalSteps: 3,
      isFinite: (batch) => batch !== 1,
      differs: (vote) => vote === 1,
    });
    expect(await train(loop)).toBe('complete');
    // The batch that was not finite on unequal weights was not passed over for it.
    expect(trainer.log).toEqual(['apply 0', 'discard 1', 'apply 1', 'apply 2']);
    expect(positions).toEqual([0, 1, 1, 2]);
    expect(applied.map(([, batch]) => batch)).toEqual([0, 1, 2]);
    // Before the checkpoint at the end, too.
    expect(settled).toEqual([1, 3]);
    expect(saved).toEqual([3]);
  });

  it('fails when the hashes keep differing although the weights are equal', async () => {
    const { trainer, loop } = rehearse({ totalSteps: 3, differs: (vote) => vote > 0 });
    await expect(train(loop)).rejects.toMatchObject({ code: 'CIRCLET_WORKER_REPLICAS_UNSTEADY' });
    expect(trainer.step).toBe(1);
  });

  it('finishes the step, saves and returns stopped on a stop request', async () => {
    const { trainer, loop, saved } = rehearse({ totalSteps: 9, stopsAfter: 3 });
    expect(await train(loop)).toBe('stopped');
    expect(trainer.step).toBe(3);
    expect(saved).toEqual([3]);
  });

  it.each([
    ['comes with a step', { totalSteps: 5, stopsAfter: 3 }, null],
    ['comes with the last step', { totalSteps: 3, stopsAfter: 3 }, null],
    ['interrupts a validation', { totalSteps: 5 }, 3],
  ])('leaves the validation to the resumed run if the request to stop %s', async (_when, script, interruptedStep) => {
    const { trainer, loop, saved } = rehearse(script);
    const validated: number[] = [];
    const validation = (stoppedStep: number | null): TrainingLoop['validation'] => ({
      ...loop.validation,
      run: () =>
        trainer.step === stoppedStep
          ? Promise.reject(new ValidationStopped())
          : Promise.resolve(void validated.push(trainer.step)),
    });
    expect(await train({ ...loop, validation: validation(interruptedStep) })).toBe('stopped');
    expect({ validated, saved }).toEqual({ validated: [1, 2], saved: [3] });
    const progress = decodeProgress(encodeProgress(loop.progress), 3);
    expect(await train({ ...loop, progress, validation: validation(null) })).toBe('complete');
    expect(validated).toEqual([1, 2, 3, 4, 5].slice(0, script.totalSteps));
  });

  it('makes up for a postponed validation in a generation that continues from the same state', async () => {
    const { trainer, loop } = rehearse({ totalSteps: 3, stopsAfter: 2 });
    const validated: number[] = [];
    loop.validation.run = () => Promise.resolve(void validated.push(trainer.step));
    expect([await train(loop), await train(loop)]).toEqual(['stopped', 'complete']);
    expect(validated).toEqual([1, 2, 3]);
  });

  it('does not count a validation twice when a lost worker interrupts its checkpoint', async () => {
    const { trainer, loop, saved } = rehearse({ totalSteps: 3, savesEvery: 2 });
    const validated: number[] = [];
    loop.validation.run = () => Promise.resolve(void validated.push(trainer.step));
    const checkpoints = { ...loop.checkpoints, save: () => Promise.reject(new Error('abandoned')) };
    await expect(train({ ...loop, checkpoints })).rejects.toThrow('abandoned');
    expect(await train(loop)).toBe('complete');
    expect({ validated, saved }).toEqual({ validated: [1, 2, 3], saved: [2, 3] });
  });

  it.each([
    ['the best', { best: [1] }, null],
    ['the last', { stallsAt: 1 }, null],
    ['neither the best nor the last', {}, 1],
  ])('writes a restored checkpoint again only if its validation makes it %s', async (_what, script, restoredStep) => {
    const { loop } = rehearse({ totalSteps: 1, ...script });
    loop.progress.restoredStep = 1;
    await train(loop);
    expect(loop.progress.restoredStep).toBe(restoredStep);
  });

  describe('whose validation fails', () => {
    const outage = new Error('/data does not answer');
    function failing(error: Error) {
      const rehearsal = rehearse({ totalSteps: 4 });
      const { loop, trainer } = rehearsal;
      const announced: string[] = [];
      loop.validation.run = () => {
        loop.progress.best = { step: trainer.step, score: 0.5 };
        loop.progress.validationsSinceBest++;
        return trainer.step === 2 ? Promise.reject(error) : Promise.resolve();
      };
      const phases = stepPhases((step, phase) => announced.push(`${step} ${phase}`));
      return { ...rehearsal, loop: { ...loop, phases }, announced };
    }

    it('saves the step if a disk is at fault, and leaves the whole validation to the resumed run', async () => {
      const { loop, occasions, settled, announced } = failing(new ReadsFailed(outage));
      await expect(train(loop)).rejects.toMatchObject({ fault: outage });
      expect({ settled, occasions }).toEqual({ settled: [2], occasions: ['asked', 'finish'] });
      expect(loop.progress).toMatchObject({ best: { step: 1 }, validationsSinceBest: 1, isValidationPostponed: true });
      expect(announced.slice(-3)).toEqual(['1 validation', '1 replica audit', '1 checkpoint']);
    });

    it('saves nothing after any other error', async () => {
      const { loop, saved } = failing(new TypeError('no fault of a disk'));
      await expect(train(loop)).rejects.toThrow(TypeError);
      expect([saved, loop.progress.isValidationPostponed]).toEqual([[], false]);
    });

    it.each([
      ["its own disk's fault", outage, outage.message],
      ["the checkpoint's error, if another rank's disk is at fault", null, 'no room'],
    ])('and whose checkpoint fails too reports %s', async (_what, fault, message) => {
      const { loop } = failing(new ReadsFailed(fault));
      loop.checkpoints.save = () => Promise.reject(new Error('no room'));
      await expect(train(loop)).rejects.toThrow(message);
    });
  });

  it('saves the best validation at once', async () => {
    const { loop, saved } = rehearse({ totalSteps: 4, best: [1, 3] });
    await train(loop);
    expect(saved).toEqual([1, 3, 4]);
  });

  it('is complete after an early stop, also when it is run again', async () => {
    const { trainer, loop, saved } = rehearse({ totalSteps: 9, stallsAt: 4 });
    expect(await train(loop)).toBe('complete');
    expect(await train(loop)).toBe('complete');
    expect(trainer.step).toBe(4);
    expect(saved).toEqual([4]);
  });

  it('leaves the generation after the step on request, and continues in the next one', async () => {
    const { trainer, loop, positions } = rehearse({ totalSteps: 4, regroupsAfter: 2 });
    expect(await train(loop)).toBe('drained');
    expect(trainer.step).toBe(2);
    expect(await train(loop)).toBe('complete');
    expect(positions).toEqual([0, 1, 2, 3]);
  });

  it('waits at a barrier before it leaves the generation', async () => {
    const { trainer, loop } = rehearse({ totalSteps: 4, regroupsAfter: 2 });
    const meet = () => Promise.reject(new Error(`waited after ${trainer.step} steps`));
    await expect(train({ ...loop, barrier: meet })).rejects.toThrow('waited after 2 steps');
  });

  it('reports its loaded images even if the step is aborted, because other ranks may apply it', async () => {
    const { loop } = rehearse({ totalSteps: 4, abandonsAt: 2 });
    const told: number[] = [];
    await expect(train({ ...loop, onLoaded: () => told.push(loop.progress.position) })).rejects.toThrow('abandoned');
    expect(told).toEqual([0, 1]);
  });

  it('counts neither the step nor the batch of an aborted step', async () => {
    const { trainer, loop } = rehearse({ totalSteps: 4, abandonsAt: 2 });
    await expect(train(loop)).rejects.toThrow('abandoned');
    expect([trainer.step, loop.progress.position]).toEqual([1, 1]);
  });

  it('validates and saves once for each step, and repeats what was aborted', async () => {
    const { loop, saved } = rehearse({ totalSteps: 4, savesEvery: 2 });
    let isBroken = true;
    const { save } = loop.checkpoints;
    loop.checkpoints.save = (occasion) => (isBroken ? Promise.reject(new Error('abandoned')) : save(occasion));
    await expect(train(loop)).rejects.toThrow('abandoned');
    isBroken = false;
    expect(await train(loop)).toBe('complete');
    expect(saved).toEqual([2, 4]);
  });

  it('has nothing to do after the last step', async () => {
    const { trainer, loop } = rehearse({ totalSteps: 2 });
    await train(loop);
    expect(await train(loop)).toBe('complete');
    expect(trainer.step).toBe(2);
  });
});

describe('stepPhases', () => {
  it('announces a phase, times it even when it fails, and resets on take()', async () => {
    const announced: string[] = [];
    const phases = stepPhases((step, phase) => announced.push(`${step} ${phase}`));
    expect(await phases.run('gradients', 7, () => Promise.resolve('result'))).toBe('result');
    await expect(phases.run('apply', 7, () => Promise.reject(new Error('no')))).rejects.toThrow('no');
    expect(announced).toEqual(['7 gradients', '7 apply']);
    expect(Object.keys(phases.take())).toEqual(['gradients', 'apply']);
    expect(phases.take()).toEqual({});
  });
});
