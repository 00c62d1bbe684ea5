import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'vitest';
import { train } from '../../src/loop/train.ts';
import type { LoopExit, TrainingLoop } from '../../src/loop/training-loop.ts';

/**
 * Runs the training loop with parts that take a while, as the real ones do. It fails if one begins, or the loop ends, while
 * another is under way: they share the weights and the collectives, so the loop must wait for each.
 */
export async function trainOneAtATime(loop: TrainingLoop): Promise<LoopExit> {
  let running: string | null = null;
  const overlaps: string[] = [];
  const slow = <Part extends object>(part: Part, ...methods: (keyof Part & string)[]): Part => {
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
      return [name, { value }] as const;
    });
    return Object.create(part, Object.fromEntries(delayed)) as Part;
  };
  try {
    const parts = {
      trainer: slow(loop.trainer, 'gradients', 'apply'),
      validation: slow(loop.validation, 'run'),
      checkpoints: slow(loop.checkpoints, 'save', 'finish'),
      replicas: slow(loop.replicas, 'settle'),
    };
    return await train(slow({ ...loop, ...parts }, 'barrier', 'shareInterruption', 'flushSkippedBatches'));
  } finally {
    expect({ overlaps, running }).toEqual({ overlaps: [], running: null });
  }
}
