import { firstInTest } from '@circlet/testing/cases';
import { failure, naming } from '@circlet/testing/matchers';
import { Push } from 'zeromq';
import { describe, expect, it, vi } from 'vitest';
import { ALGORITHMS } from '../src/all-reduce/algorithm.ts';
import { bindLanes, connectGroup, type Group, memoryGroups } from '../src/index.ts';
import { memoryTransports } from '../src/memory-transport.ts';
import { ringGroup } from '../src/ring-group.ts';
import { inPairs, onAllRanks } from './support/groups.ts';
import { expectLostRankNamed } from './support/rank-processes.ts';

// lost-peers.long.test.ts has the other algorithms, and ranks that are stopped.
it.each(firstInTest(1, ['sockets', 'shared memory']))(
  'ranks in separate processes report which one was killed, and in which bucket (%s)',
  (memory) => expectLostRankNamed('SIGKILL', { algorithm: 'auto', memory, hosts: 1 }),
);

describe('ranks of one process', () => {
  it.each(ALGORITHMS)('learn of a rank that vanished in the middle of an all-reduce (%s)', async (algorithm) => {
    const transports = memoryTransports(5);
    const options = { generation: 1, algorithm, hosts: inPairs(5) };
    const groups = transports.map((transport) => ringGroup(transport, options));
    const failures = await onAllRanks(groups, async (group) => {
      if (group.rank === 3) {
        transports[3]?.vanish();
        return null;
      }
      return group
        .allReduce(new Float32Array(64), { name: 'bucket7' })
        .catch((error: unknown) => (error as Error).message);
    });
    for (const message of failures.filter((outcome) => outcome !== null)) {
      expect(message).toEqual(naming('rank 3', /rank [24]/, 'bucket7'));
    }
  });
});

describe.each(ALGORITHMS)('a connected rank that stays silent in an all-reduce (%s)', (algorithm) => {
  it.each([0, 1, 2, 3, 4])('is named by all, although others wait for their own neighbour (rank %i)', async (rank) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    // Until each has got what it can get, or heard what is said: a frame takes one turn.
    const settle = async (): Promise<void> => {
      for (let turn = 0; turn < 100; turn++) await new Promise((resolve) => setImmediate(resolve));
    };
    try {
      const groups = memoryGroups(5, { generation: 1, silenceMs: 1000, algorithm, hosts: inPairs(5) });
      const [silent] = groups.splice(rank, 1) as [Group];
      const pending = groups.map((group) =>
        group.allReduce(new Float32Array(64), { name: 'bucket9' }).catch((error: unknown) => (error as Error).message),
      );
      await settle();
      // A step more is 100 ms of patience more: nobody's is up between these.
      for (let patienceMs = 1000; patienceMs <= 2000; patienceMs += 100) {
        vi.advanceTimersByTime(patienceMs === 1000 ? 1000 : 100);
        await settle();
      }
      const blame = naming(`rank ${rank}`, /\b1,?[01]00 ms/, 'bucket9');
      for (const message of await Promise.all(pending)) expect(message).toEqual(blame);
      await expect(silent.barrier({ name: 'late' })).rejects.toMatchObject({ message: blame });
    } finally {
      vi.useRealTimers();
    }
  });
});

describe('forming the ring', () => {
  it('names the address that accepts no connection', async () => {
    const [own, closed] = [await bindLanes(), await bindLanes()];
    const endpoints = [own.endpoints, closed.endpoints.with(1, `${closed.endpoints[1]}-closed`)];
    const connecting = connectGroup(own, { job: 'a', generation: 1, rank: 0, endpoints, connectTimeoutMs: 2_000 });
    // The coordinator looks for the address among the words of the message.
    await expect(connecting).rejects.toThrow(` ${closed.endpoints[1]}-closed `);
    closed[Symbol.dispose]();
  });

  it('names the neighbour that does not appear', async () => {
    const [own, absent] = [await bindLanes(), await bindLanes()];
    const endpoints = [own.endpoints, absent.endpoints];
    const connecting = connectGroup(own, { job: 'a', generation: 1, rank: 0, endpoints, connectTimeoutMs: 50 });
    await expect(connecting).rejects.toMatchObject({
      code: 'CIRCLET_COLLECTIVE_CONNECT',
      // Membership sets aside whom others blame again and again.
      peer: 1,
      message: naming('rank 0', 'rank 1', 50),
    });
    absent[Symbol.dispose]();
  });

  it('refuses the rank of another job', async () => {
    const [first, second] = [await bindLanes(), await bindLanes()];
    const endpoints = [first.endpoints, second.endpoints];
    const outcomes = await Promise.allSettled([
      connectGroup(first, { job: 'mine', generation: 1, rank: 0, endpoints }),
      connectGroup(second, { job: 'theirs', generation: 1, rank: 1, endpoints }),
    ]);
    const errors = outcomes.map((outcome) => (outcome.status === 'rejected' ? (outcome.reason as Error) : 'connected'));
    expect(errors).toContainEqual(failure('CIRCLET_COLLECTIVE_CONNECT', /\b(?:mine|theirs)\b/));
    expect(errors).not.toContain('connected');
  });

  it('rejects a malformed frame', async () => {
    const [own, absent] = [await bindLanes(), await bindLanes()];
    const endpoints = [own.endpoints, absent.endpoints];
    using intruder = closing(new Push({ linger: 0 }));
    const connecting = connectGroup(own, { job: 'a', generation: 1, rank: 0, endpoints });
    intruder.socket.connect(own.endpoints[0] ?? '');
    await intruder.socket.send(['GET / HTTP/1.1', '']);
    await expect(connecting).rejects.toThrow(failure({ code: 'CIRCLET_PROTOCOL_MESSAGE' }, 14));
    absent[Symbol.dispose]();
  });
});

function closing(socket: Push): Disposable & { readonly socket: Push } {
  return { socket, [Symbol.dispose]: () => socket.close() };
}
