import type { CollectivePlan } from '@circlet/collective';
import { naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import { connectionNotes } from '../src/telemetry/connection-notes.ts';

const plan: CollectivePlan = {
  calibration: null,
  hosts: [[0, 1]],
  streams: 1,
  rules: [{ fromBytes: 0, algorithm: 'ring', chunkBytes: 1024 }],
};

describe('connectionNotes', () => {
  it('names the all-reduce algorithm, and warns when workers on one host cannot share memory', () => {
    const together = [{ host: 'a' }, { host: 'a' }];
    const reducing = naming('ring', '1 KiB', 2);
    expect(connectionNotes({ size: 2, sharesMemory: false, plan }, together)).toEqual([reducing, naming('memory')]);
    expect(connectionNotes({ size: 2, sharesMemory: true, plan }, together)).toEqual([naming('shared memory', 2)]);
    expect(connectionNotes({ size: 2, sharesMemory: false, plan }, [{ host: 'a' }, { host: 'b' }])).toEqual([reducing]);
    expect(connectionNotes({ size: 1, sharesMemory: false, plan }, [{ host: 'a' }])).toEqual([]);
  });

  it('counts two nodes that have the same name as two', () => {
    const apart = {
      size: 4,
      sharesMemory: true,
      plan: {
        ...plan,
        hosts: [
          [0, 1],
          [2, 3],
        ],
      },
    };
    expect(connectionNotes(apart, Array(4).fill({ host: 'a' }))).toEqual([naming('2 hosts', 'ring')]);
  });
});
