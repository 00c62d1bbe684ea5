import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'vitest';
import type { LoopExit } from '../../src/loop/decide-saving.ts';
import { train } from '../../src/loop/train.ts';
import type { TrainingLoop } from '../../src/loop/training-loop.ts';

/** Returns a view of a part, in which the named methods take a while. */
export type Slow = <Part extends object>(part: Part, ...methods: (keyof Part & string)[]) => Part;

/**
 * Runs a rank's work, and fails if one of its slow methods begins, or the work ends, while another is under way. They share the
 * weights, the collectives and the run's folder, so the work must wait for each.
 */
export async function oneAtATime<Result>(work: (slow: Slow) => Promise<Result>): Promise<Result> {
  let running: string | null = null;
  const overlaps: string[] = [];
  const slow: Slow = (part, ...methods) => {
    const delayed = methods.map((name) => {
      const value = async (...args: unknown[]) => {
        if (running !== null) overlaps.push(`${name} began during ${running}`);
        running = name;
        await nextTurn();
        try {
          return await (part[name] as (...args: unknown[]) => Promise<unknown>)(...args);
        } finally {
          running = null;
        }
      };
      return [name, { value, writable: true }] as const;
    });
    return Object.create(part, Object.fromEntries(delayed)) as typeof part;
  };
  try {
    return await work(slow);
  } finally {
    expect({ overlaps, running }).toEqual({ overlaps: [], running: null });
  }
}

/** Runs the training loop with parts that take a while, as the real ones do. */
export function trainOneAtATime(loop: TrainingLoop): Promise<LoopExit> {
  return oneAtATime((slow) => {
    const parts = {
      trainer: slow(loop.trainer, 'gradients', 'apply'),
      saving: slow(loop.saving, 'run', 'finish'),
      replicas: slow(loop.replicas, 'settle'),
    };
    return train(slow({ ...loop, ...parts }, 'barrier', 'shareInterruption', 'flushSkippedBatches'));
  });
}
