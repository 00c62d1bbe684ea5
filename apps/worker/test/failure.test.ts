import { WorkerUsageError } from '@circlet/common';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { failureOf, proposesRetry } from '../src/control/failure.ts';

/** What this throws. */
function thrownBy(act: () => unknown): unknown {
  try {
    return act();
  } catch (error) {
    return error;
  }
}

describe('the failure that a worker reports', () => {
  it.each([
    // As @circlet/tensorflow throws it: apps/worker loads that package late.
    [
      Object.assign(new Error('Fill: OOM when allocating tensor with shape[8,8]\nHint: …'), {
        code: 'CIRCLET_TENSORFLOW_OPERATION',
        status: 8,
      }),
      'Fill: OOM when allocating tensor with shape[8,8]',
    ],
    [
      Object.assign(
        new Error('Conv2D: Operation received an exception: Status: 1, message: could not create a memory'),
        {
          code: 'CIRCLET_TENSORFLOW_OPERATION',
          status: 10,
        },
      ),
      'Conv2D: Operation received an exception: Status: 1, message: could not create a memory',
    ],
    [
      Object.assign(new Error('Dst tensor is not initialized.'), { code: 'CIRCLET_TENSORFLOW_OPERATION', status: 13 }),
      'Dst tensor is not initialized',
    ],
    [thrownBy(() => new ArrayBuffer(2 ** 52)), 'Array buffer allocation failed'],
  ])('includes advice when memory has run out', (error, why) => {
    expect(failureOf(error)).toEqual({
      code: 'CIRCLET_WORKER_OUT_OF_MEMORY',
      message: naming(why, 'batch.microBatchSize', 'model.recompute', /^[^\n]*$/),
      userError: false,
    });
    expect(proposesRetry(failureOf(error))).toBe(true);
  });

  it("does not blame the user for a GPU's dead driver", () => {
    const error = Object.assign(new Error('no GPU'), { code: 'CIRCLET_WORKER_GPU_UNUSABLE' });
    expect([failureOf(error).userError, failureOf(Object.assign(error, { fault: 'driver' })).userError]).toEqual([
      true,
      false,
    ]);
  });

  it('does not take a full disk for a lack of memory', () => {
    const code = 'CIRCLET_TENSORFLOW_OPERATION';
    const error = Object.assign(new Error('/cache/a.pb; Disk quota exceeded'), { code, status: 8 });
    expect(failureOf(error)).toMatchObject({ code });
  });

  it('is the stack trace for a bug, and the message for a known error', () => {
    expect(failureOf(new TypeError('x is undefined'))).toMatchObject({
      code: 'CIRCLET_WORKER_BUG',
      message: expect.stringMatching(/^TypeError: x is undefined\n +at /) as string,
    });
    const failure = { code: 'CIRCLET_WORKER_USAGE', message: 'expected a number', userError: true };
    expect(failureOf(new WorkerUsageError('expected a number'))).toEqual(failure);
  });
});
