import { memoryGroups } from '@circlet/collective';
import type { Port } from '@circlet/tensorflow';
import { describe, expect, it } from 'vitest';
import {
  createCommitFlags,
  deferredCommitFlags,
  type StepDecisions,
  type StepRequests,
  withCommitFlags,
} from '../src/step/commit-flags.ts';

const signal = new AbortController().signal;

const NOTHING: StepRequests = { stop: false, regroup: false, save: false };

/** Returns each rank's outcome after an all-reduce in bf16, the least precise wire format. */
function vote(
  voters: readonly { step?: number; hash?: number; requests?: Partial<StepRequests> }[],
): Promise<StepDecisions[]> {
  return Promise.all(
    memoryGroups(voters.length, { generation: 1 }).map(async (group) => {
      const { step = 5, hash = 0, requests } = voters[group.rank] ?? {};
      const replica = { numSlices: 4, tensorsOf: () => [], hash: () => Promise.resolve(Int32Array.of(-1, hash)) };
      const commitFlags = await createCommitFlags(group.size, { step, replica }, () => ({ ...NOTHING, ...requests }));
      commitFlags.mark();
      await group.allReduce(commitFlags.marks, { name: 'bucket', wire: 'bf16', signal });
      return commitFlags.outcome();
    }),
  );
}

describe('the outcome of the commit flags', () => {
  it.each([
    ['no rank requests anything', [{}, {}, {}], {}],
    ['one is asked to stop', [{}, { requests: { stop: true } }, {}], { stop: true }],
    [
      'two ranks make different requests',
      [{ requests: { regroup: true } }, { requests: { save: true } }, {}],
      { regroup: true, save: true },
    ],
    ['a single worker makes a request', [{ requests: { save: true } }], { save: true }],
    ['the last bit of one hash differs', [{}, {}, { hash: -(2 ** 31) }], { differ: true }],
    ['one is a step ahead', [{}, {}, { step: 6 }], { differ: true }],
  ])('%s: all ranks get the same result', async (_what, voters, expected) => {
    expect(await vote(voters)).toEqual(voters.map(() => ({ ...NOTHING, differ: false, ...expected })));
  });

  it('notices a difference in any one bit of the hash', async () => {
    for (let bit = 0; bit < 32; bit++) {
      const votes = await vote([{ hash: 0x5a5a5a5a }, { hash: 0x5a5a5a5a ^ (1 << bit) }]);
      expect(votes, `bit ${bit}`).toMatchObject([{ differ: true }, { differ: true }]);
    }
  });

  it('hashes another slice in every step, and none on a single worker', async () => {
    const asked: number[] = [];
    const replica = {
      numSlices: 3,
      tensorsOf: () => [],
      hash(slice: number) {
        asked.push(slice);
        return Promise.resolve(new Int32Array(2));
      },
    };
    for (let step = 0; step < 4; step++) await createCommitFlags(2, { step, replica }, () => NOTHING);
    await createCommitFlags(1, { step: 4, replica }, () => NOTHING);
    expect(asked).toEqual([0, 1, 2, 0]);
  });
});

describe('the commit flags in a graph', () => {
  const port = (name: string, lane: string, kind = 'allReduce') => ({ name, lane, kind }) as Port;
  const [NORMS, FIRST, LAST] = [port('norms', 'urgent'), port('bucket0', 'bulk'), port('bucket1', 'bulk')];

  /** Returns the all-reduce of a graph with these ports, and what has happened in which order. */
  function graph(ports: readonly Port[], hashing = () => Promise.resolve(new Int32Array(2))) {
    const events: string[] = [];
    const replica = {
      numSlices: 1,
      tensorsOf: () => [],
      hash: () => {
        events.push('hash');
        return hashing();
      },
    };
    const flags = deferredCommitFlags(2, { step: 0, replica }, () => {
      events.push('requests');
      return NOTHING;
    });
    const allReduce = ({ name }: Port, buffers: readonly Float32Array[]) =>
      Promise.resolve(void events.push(`${name} ${buffers.map(({ byteLength }) => byteLength).join('+')}`));
    const plain = { allReduce } as never;
    const collectives = withCommitFlags(plain, { ports } as never, flags);
    const send = (each: Port) => collectives.allReduce(each, [new Float32Array(2)], signal);
    return { send, events, flags, plain };
  }

  it('hash the weights once, from the first bucket on, and add 780 bytes to the last bucket', async () => {
    const { send, events } = graph([NORMS, FIRST, LAST, port('embeddings', 'bulk', 'allGather'), NORMS]);
    for (const each of [NORMS, FIRST, LAST, NORMS]) await send(each);
    expect(events).toEqual(['norms 8', 'hash', 'bucket0 8', 'requests', 'bucket1 8+780', 'norms 8']);
  });

  it('hash the weights also if there is only one bucket', async () => {
    const { send, events } = graph([LAST]);
    await send(LAST);
    expect(events).toEqual(['hash', 'requests', 'bucket1 8+780']);
  });

  it('stay out of the shares that NCCL has cut, which reach only some ranks', async () => {
    const share = { ...LAST, acrossHosts: true };
    const { send, events } = graph([share]);
    await send(share);
    expect(events).toEqual(['hash', 'bucket1 8']);
  });

  it('stay out of a graph without buckets, as that of an early micro-batch is', async () => {
    const { send, events } = graph([NORMS]);
    await send(NORMS);
    expect(events).toEqual(['norms 8']);
  });

  it('are optional', () => {
    const { plain } = graph([]);
    expect(withCommitFlags(plain, { ports: [LAST] } as never, undefined)).toBe(plain);
  });

  it('fail the last bucket if the weights cannot be hashed', async () => {
    const { send } = graph([FIRST, LAST], () => Promise.reject(new Error('the device is lost')));
    await send(FIRST);
    await expect(send(LAST)).rejects.toThrow('the device is lost');
  });

  it('refuse to be marked without a hash, which would pass for equal weights', () => {
    expect(() => graph([]).flags.mark()).toThrow('prepare()');
  });

  it('need no preparation if they are a program’s own', async () => {
    const events: string[] = [];
    const flags = { marks: new Float32Array(4), mark: () => void events.push('mark') };
    const allReduce = ({ name }: Port, buffers: readonly Float32Array[]) =>
      Promise.resolve(void events.push(buffers.includes(flags.marks) ? `${name} with flags` : name));
    const ports = [FIRST, LAST, NORMS];
    const collectives = withCommitFlags({ allReduce } as never, { ports } as never, flags);
    for (const each of ports) await collectives.allReduce(each, [new Float32Array(2)], signal);
    expect(events).toEqual(['bucket0', 'mark', 'bucket1 with flags', 'norms']);
  });
});
