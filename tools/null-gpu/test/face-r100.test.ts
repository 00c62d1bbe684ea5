import { join } from 'node:path';
import { latestCheckpoint, readCheckpoint } from '@circlet/training';
import { expect, it } from 'vitest';
import { copies, type CopyEvent, type LogEvent } from '../src/index.ts';
import { circlet, NUM_CLASSES, ONE_STEP, trainingFolder } from './support/circlet.ts';
import { without } from './support/follow-sums.ts';
import { isConvolution, kernelsOf } from './support/this-process.ts';

/** Gradients of this size or more leave the graph one by one. */
const LARGE_BYTES = 65_536;
const HEAD_BYTES = 4 * 512 * NUM_CLASSES;

/** Ports copy through pinned memory. Checkpoints and the replica consistency check read into pageable memory. */
function pinnedSizes(events: readonly LogEvent[], kind: CopyEvent['kind']): number[] {
  return copies(events, kind).flatMap(({ pageable, bytes }) => (pageable ? [] : [bytes]));
}

it.each([false, true])(
  'trains a step of face-r100 with two workers on two GPUs (sharded head and the defaults for GPUs: %s)',
  async (sharded) => {
    const cwd = trainingFolder();
    const flags = ['--recipe=face-r100', '--workers=2', '--set=batch.global=8', `--set=head.sharded=${sharded}`];
    if (!sharded) flags.push('--set=collective.bf16Buckets=null', '--set=xla=false');
    const { exitCode, stderr, logs } = await circlet('coordinator', ['launch', ...flags, ...ONE_STEP], {
      gpus: 2,
      cwd,
    });
    expect(exitCode, stderr).toBe(0);
    expect(logs.map(({ gpus }) => gpus).sort()).toEqual([[0], [1]]);

    const { path } = await latestCheckpoint(join(cwd, 'run/checkpoints'));
    const { model, step } = await readCheckpoint(path);
    expect(step).toBe(1);
    const largeGradients = [...model]
      .filter(([name, { values }]) => values.byteLength >= LARGE_BYTES && !(sharded && name === 'head.weight'))
      .map(([, { values }]) => values.byteLength);
    expect(largeGradients.reduce((sum, bytes) => sum + bytes)).toBeGreaterThan(260e6);

    for (const { events } of logs) {
      // IResNet100 has more than a hundred convolutions, each with a forward pass and two gradients.
      expect(kernelsOf(events).filter((kernel) => kernel === 'cudnnBackendExecute').length).toBeGreaterThan(300);
      // The step starts with the forward pass. The initial weights, which have the same sizes, were uploaded before it.
      const training = events.slice(events.findIndex(isConvolution));
      const left = pinnedSizes(training, 'deviceToHost');
      const returned = pinnedSizes(training, 'hostToDevice');
      // No computation hides what leaves after the last convolution of the backward pass.
      const untilLastBucket = training.slice(
        0,
        training.findLastIndex((event) => pinnedSizes([event], 'deviceToHost').some((bytes) => bytes >= LARGE_BYTES)) +
          1,
      );
      const tail = untilLastBucket.slice(untilLastBucket.findLastIndex(isConvolution));
      expect(pinnedSizes(tail, 'deviceToHost').reduce((sum, bytes) => sum + bytes)).toBeLessThan(2e6);
      expect(kernelsOf(events).some((kernel) => kernel.includes('_fusion'))).toBe(sharded);
      if (sharded) {
        // The gradients travel as a few bfloat16 buckets, and the head's gradient stays on its GPU.
        const [bucketsOut, bucketsBack] = [left, returned].map((sizes) => sizes.filter((bytes) => bytes > 2 ** 20));
        expect(bucketsOut?.length).toBeLessThan(10);
        expect(bucketsOut?.reduce((sum, bytes) => sum + bytes)).toBeCloseTo(130e6, -7);
        expect(without(bucketsOut ?? [], bucketsBack ?? []), 'sums that did not return to the GPU').toEqual([]);
        expect(left.filter((bytes) => [HEAD_BYTES, HEAD_BYTES / 2].includes(bytes))).toEqual([]);
      } else {
        expect(without(largeGradients, left), 'gradients that did not leave the GPU').toEqual([]);
        expect(without(largeGradients, returned), 'sums that did not return to the GPU').toEqual([]);
      }
    }
  },
);
