import { failure } from '@circlet/testing/matchers';
import { describe, expect, it, vi } from 'vitest';
import { NotFiniteError } from '../src/errors.ts';
import { ReadsFailed } from '../src/loop/failed-reads.ts';
import { trainOneAtATime as train } from './support/one-at-a-time.ts';
import { rehearse } from './support/rehearsal.ts';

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
    expect(occasions).toEqual(['granted', 'save', 'save last']);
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

  it('marks the last checkpoint, and that of a stop', async () => {
    const complete = rehearse({ totalSteps: 5, savesEvery: 2, best: [3] });
    await train(complete.loop);
    expect(complete.occasions).toEqual(['save', 'save', 'save', 'save last']);
    const stopped = rehearse({ totalSteps: 5, savesEvery: 2, stopsAfter: 4 });
    await train(stopped.loop);
    expect(stopped.occasions).toEqual(['save', 'save for stop']);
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

  it('has nothing to do after the last step', async () => {
    const { trainer, loop } = rehearse({ totalSteps: 2 });
    await train(loop);
    expect(await train(loop)).toBe('complete');
    expect(trainer.step).toBe(2);
  });
});

it('neither counts a validation twice nor forgets its checkpoint, when a lost worker interrupts that', async () => {
  const [validate, onSave] = [vi.fn(), vi.fn().mockRejectedValueOnce(new Error('abandoned'))];
  const { loop, saved } = rehearse({ totalSteps: 3, savesEvery: 2, validate, onSave });
  await expect(train(loop)).rejects.toThrow('abandoned');
  expect(await train(loop)).toBe('complete');
  expect({ validated: validate.mock.calls.flat(), saved }).toEqual({ validated: [1, 2, 3], saved: [2, 3] });
});

describe('a validation that fails', () => {
  const outage = new Error('/data does not answer');
  const failing = (error: Error, more: object = {}) =>
    rehearse({ totalSteps: 4, validate: (step) => (step === 2 ? Promise.reject(error) : undefined), ...more });

  it('saves the step if a disk is at fault, and is left to the resumed run', async () => {
    const { loop, occasions, settled } = failing(new ReadsFailed(outage));
    await expect(train(loop)).rejects.toMatchObject({ fault: outage });
    expect([settled, occasions, loop.progress.validatedStep]).toEqual([[2], ['save'], 1]);
  });

  it('saves that step even if a leaver waits', async () => {
    let hasLeaver = false;
    const validate = (): Promise<void> => {
      hasLeaver = true;
      return Promise.reject(new ReadsFailed(outage));
    };
    const { loop, occasions } = rehearse({ totalSteps: 4, validate, hasLeaver: () => hasLeaver });
    await expect(train(loop)).rejects.toMatchObject({ fault: outage });
    expect(occasions).toEqual(['save for stop']);
  });

  it('saves nothing after any other error', async () => {
    const { loop, saved } = failing(new TypeError('no fault of a disk'));
    await expect(train(loop)).rejects.toThrow(TypeError);
    expect(saved).toEqual([]);
  });

  it.each([
    ["its own disk's fault", outage, outage.message],
    ["the checkpoint's error, if another rank's disk is at fault", null, 'no room'],
  ])('and whose checkpoint fails too reports %s', async (_what, fault, message) => {
    const { loop } = failing(new ReadsFailed(fault), { onSave: () => Promise.reject(new Error('no room')) });
    await expect(train(loop)).rejects.toThrow(message);
  });
});
