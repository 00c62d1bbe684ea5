import { describe, expect, it } from 'vitest';
import { ReadsFailed } from '../src/loop/failed-reads.ts';
import { stepPhases } from '../src/loop/phases.ts';
import { decodeProgress, encodeProgress } from '../src/loop/progress.ts';
import type { TrainingLoop } from '../src/loop/training-loop.ts';
import { validateAndSave } from '../src/loop/validate-and-save.ts';
import { ValidationStopped } from '../src/loop/validation.ts';
import { trainOneAtATime as train } from './support/one-at-a-time.ts';
import { rehearse } from './support/rehearsal.ts';

describe('the training loop', () => {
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

  it.each([2, 3])('lets a leaver go during the validation of step %d, and counts that once', async (step) => {
    const { trainer, loop, saved } = rehearse({ totalSteps: 3 });
    loop.validation.run = () => {
      const givesWay = trainer.step === step && !loop.progress.isValidationPostponed;
      if (givesWay) return Promise.reject(new ValidationStopped());
      loop.progress.validationsSinceBest++;
      return Promise.resolve();
    };
    const leaving: TrainingLoop = { ...loop, interruption: () => Promise.resolve('drained') };
    expect([await train(leaving), saved]).toEqual(['drained', []]);
    expect([await train(leaving), loop.progress.validationsSinceBest]).toEqual(['complete', 3]);
  });

  it('leaves the best checkpoint to the next group, if the workers change at its step', async () => {
    const { loop, saved, occasions } = rehearse({ totalSteps: 3, best: [1] });
    await loop.trainer.apply(await loop.trainer.gradients([]));
    expect(await validateAndSave(loop, { stop: false, save: null, regroup: true })).toBe('drained');
    expect(await train(loop)).toBe('complete');
    expect({ saved, occasions }).toEqual({ saved: [1, 3], occasions: ['owe', 'best', 'complete'] });
  });

  it.each([
    ['drained', ['best', 'owe']],
    ['stopped', ['best', 'stopped']],
  ] as const)('ends as %s if a checkpoint gives way to that', async (exit, expected) => {
    const { loop, occasions } = rehearse({ totalSteps: 3, best: [1] });
    const { save } = loop.checkpoints;
    loop.checkpoints.save = (reason) => save(reason).then(() => reason === 'stopped');
    expect([await train({ ...loop, interruption: () => Promise.resolve(exit) }), occasions]).toEqual([exit, expected]);
  });

  it.each([
    ['what is owed', false, 'asked'],
    ['as a precaution if a step may not fit', true, 'precaution'],
  ])('saves %s before the first step of a generation', async (_what, mayLackMemory, reason) => {
    const { loop, saved, occasions } = rehearse({ totalSteps: 2, regroupsAfter: 1 });
    await train(loop);
    loop.checkpoints.isOwed = () => Promise.resolve(true);
    await train({ ...loop, mayLackMemory });
    expect({ saved, occasions }).toEqual({ saved: [1, 2], occasions: ['give way', reason, 'complete'] });
  });

  it('awaits a checkpoint that is owed after the last step', async () => {
    const { loop, occasions } = rehearse({ totalSteps: 1 });
    await train(loop);
    loop.checkpoints.isOwed = () => Promise.resolve(true);
    await train(loop);
    expect(occasions).toEqual(['complete', 'complete']);
  });

  it('saves and stops without a step in a generation that only saves', async () => {
    const { loop, saved, trainer } = rehearse({ totalSteps: 3 });
    await trainer.apply(await trainer.gradients([]));
    expect([await train({ ...loop, onlySaves: true }), saved, trainer.step]).toEqual(['stopped', [1], 1]);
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
      loop.validation.run = () => (trainer.step === 2 ? Promise.reject(error) : Promise.resolve());
      const phases = stepPhases((step, phase) => announced.push(`${step} ${phase}`));
      return { ...rehearsal, loop: { ...loop, phases }, announced };
    }

    it('saves the step if a disk is at fault, and leaves the whole validation to the resumed run', async () => {
      const { loop, occasions, settled, announced } = failing(new ReadsFailed(outage));
      await expect(train(loop)).rejects.toMatchObject({ fault: outage });
      expect({ settled, occasions }).toEqual({ settled: [2], occasions: ['asked', 'finish'] });
      expect(loop.progress).toMatchObject({ lastValidatedStep: 1, isValidationPostponed: true });
      expect(announced.slice(-3)).toEqual(['1 validation', '1 replica audit', '1 checkpoint']);
    });

    it('saves that step even if its checkpoint gives way to a leaver', async () => {
      const { loop, occasions } = failing(new ReadsFailed(outage));
      const { save } = loop.checkpoints;
      loop.checkpoints.save = (reason) => save(reason).then(() => reason === 'stopped');
      await expect(train(loop)).rejects.toMatchObject({ fault: outage });
      expect(occasions).toEqual(['asked', 'stopped', 'finish']);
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
});
