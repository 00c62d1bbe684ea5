// The ranks of a group run random ops in this process, through all of the collective's own code. Only the sockets and
// threads are replaced. A seeded schedule decides when each of them does its next piece of work, and every buffer is
// spoiled as soon as it is given back.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { HAS_PROC } from '@circlet/common/system';
import type { SecurityMode } from '@circlet/security';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Algorithm, bindLanes, connectGroup, type Group } from '../../src/index.ts';
import { arraysInUse } from '../../src/shared-memory/threads.ts';
import * as thresholds from '../../src/thresholds.ts';
import * as wasmReducer from '../../src/wasm-reducer.ts';
import { isSpoiled, spoil, spoilingPools } from './memory.ts';
import { scheduledNetwork } from './network.ts';
import { anyOp } from './ops.ts';
import { overriding } from './overriding.ts';
import { Schedule } from './schedule.ts';
import { scheduledThreads } from './threads.ts';

interface Cluster {
  /** The number of ranks on each host. */
  readonly hosts: readonly number[];
  readonly algorithm: Algorithm;
  readonly sharedMemory?: true;
}

const CLUSTERS: readonly Cluster[] = [
  { hosts: [1, 1], algorithm: 'ring' },
  { hosts: [2, 1], algorithm: 'ring' },
  { hosts: [1, 3], algorithm: 'ring' },
  { hosts: [2], algorithm: 'ring', sharedMemory: true },
  { hosts: [3], algorithm: 'ring', sharedMemory: true },
  { hosts: [1, 2], algorithm: 'halving-doubling' },
  { hosts: [1, 1, 1, 1, 1], algorithm: 'halving-doubling' },
  { hosts: [2, 2], algorithm: 'two-level' },
  { hosts: [3, 2], algorithm: 'two-level' },
  { hosts: [2, 1, 1, 1], algorithm: 'two-level' },
  { hosts: [2, 1], algorithm: 'two-level', sharedMemory: true },
  { hosts: [2, 3], algorithm: 'two-level', sharedMemory: true },
  { hosts: [1, 2, 1], algorithm: 'two-level', sharedMemory: true },
];

/** The mode `authenticated` only adds a tag to the frames of `plain`, so every fourth cluster is enough for it. */
const ROWS = CLUSTERS.flatMap((cluster, index) => {
  const modes: SecurityMode[] = index % 4 === 1 ? ['plain', 'authenticated', 'encrypted'] : ['plain', 'encrypted'];
  return modes.map((mode) => ({ ...cluster, mode }));
}).map((row, index) => ({ ...row, index }));

/** Each group runs this many ops to their end, and then as many more as come before its failure. */
const NUM_OPS = 8;
const NUM_GROUPS = Number(process.env['CIRCLET_TEST_GROUPS'] ?? 3);

const reducer = wasmReducer.defaultReducer();

it.each(ROWS)(
  'ops are exact in any order of events, and leave returned buffers alone: $algorithm on $hosts, $mode',
  async ({ mode, index, ...cluster }) => {
    const lives = [];
    for (const seed of await fc.sample(fc.noBias(fc.nat()), { numRuns: NUM_GROUPS })) {
      lives.push(await liveAndFail(new Schedule(seed + 1_000_003 * index), cluster, mode));
      await nextTurn();
    }
    expect(lives.some(({ hasMerged }) => hasMerged)).toBe(cluster.hosts.length > 1);
    expect(lives.some(({ hasSharedMemory }) => hasSharedMemory)).toBe(cluster.sharedMemory === true && HAS_PROC);
  },
);

/** Forms a group, runs ops on it, lets it fail in the middle of further ops, and closes it. */
async function liveAndFail(schedule: Schedule, cluster: Cluster, mode: SecurityMode) {
  using network = scheduledNetwork(schedule, mode);
  using threads = scheduledThreads(schedule);
  using pools = spoilingPools(schedule);
  using _reducer = overriding(wasmReducer, { defaultReducer: () => reducer });
  // Buffers of a few dozen values then lie on both sides of each threshold.
  using _thresholds = overriding(thresholds, {
    MAX_RING_HOSTS: schedule.pick([1, 3]),
    MIN_RING_STEP_BYTES: 48,
    MAX_GATHERED_BYTES: 96,
    MIN_WINDOW_BYTES: 0,
    BYTES_COPIED_IN_A_HOP: 8,
    ON_THREAD_FROM_BYTES: schedule.pick([1, 1, 8]),
  });
  const groups = await connect(schedule, cluster, mode);

  const ticksBefore = schedule.numTicks;
  await runOps(schedule, groups, network.unsent);
  // Only an encrypted frame is a copy, whose source can go back to its pool. Only the others arrive in memory of their own.
  const unreleased = mode === 'encrypted' ? pools.borrowed : network.received;
  expect(
    [...unreleased].filter(({ byteLength }) => byteLength > 0),
    'memory that was never released',
  ).toEqual([]);

  const [victim, aborting] = [schedule.pick(groups), new AbortController()];
  const abortAll = () => groups.forEach((group) => group.abort('a worker was lost'));
  const failure = schedule.pick([
    () => victim.abort('a worker was lost'),
    () => {
      network.goDown();
      return abortAll();
    },
    () => void victim[Symbol.asyncDispose](),
    () => aborting.abort(),
    () => void (threads.failsNext = true),
  ]);
  schedule.failAfter(schedule.below((schedule.numTicks - ticksBefore) / 3), failure);
  await runOps(schedule, groups, network.unsent, (group) => (group === victim ? aborting.signal : undefined));

  threads.failsNext = false;
  const closed = Promise.all(groups.map(async (group) => group[Symbol.asyncDispose]()));
  expect(await schedule.finish(closed.then(() => threads.numTaken)), 'threads still in use').toBe(0);
  expect(arraysInUse.size).toBe(0);
  // Each merge thread begins with a trial.
  return { hasMerged: threads.numMerges > groups.length, hasSharedMemory: threads.numJobs > 0 };
}

async function connect(schedule: Schedule, { hosts, algorithm, sharedMemory }: Cluster, mode: SecurityMode) {
  const onStranger = (reason: string) => schedule.check(schedule.hasFailed, `a frame was rejected: ${reason}`);
  const streams = schedule.pick([1, 2]);
  const wiring = { security: { mode, onStranger }, sharedMemory: sharedMemory ?? false, maxStreams: streams };
  const addresses = hosts.flatMap((numRanks, host) => new Array<string>(numRanks).fill(`127.0.0.${1 + host}`));
  const bound = await Promise.all(addresses.map((host) => bindLanes({ ...wiring, host })));
  const options = {
    job: 'races',
    generation: 1,
    endpoints: bound.map(({ endpoints }) => endpoints),
    algorithm,
    streams,
    chunkBytes: schedule.pick([8, 16, 32]),
    // From two threads on, each rank also has a merge thread.
    sharedMemoryThreads: 2,
    sharedMemoryFromBytes: schedule.pick([0, 16]),
    deadlockWarningMs: null,
    // The failure may then also come between two reactions to promises.
    onWait: () => schedule.tick(),
  };
  return await schedule.finish(Promise.all(bound.map((lanes, rank) => connectGroup(lanes, { ...options, rank }))));
}

/** Each rank starts the same ops at its own pace, on both lanes, and waits for only some of them before the next. */
async function runOps(
  schedule: Schedule,
  groups: readonly Group[],
  unsent: ReadonlySet<{ rank: number; name: string }>,
  signalOf: (group: Group) => AbortSignal | undefined = () => undefined,
): Promise<void> {
  // As in a backward pass, several all-reduces in a row use the bulk lane, where they can overlap.
  const firstBucket = schedule.below(NUM_OPS - 2);
  const program = Array.from({ length: NUM_OPS }, (_, index) => {
    const isInRow = index >= firstBucket && index < firstBucket + 3;
    const { kind, op } = anyOp(schedule, groups.length, isInRow || schedule.random() < 0.25);
    const lane = isInRow ? 'bulk' : schedule.pick(['bulk', 'urgent']);
    return { op, lane, name: `${kind} ${index} on ${lane}`, results: new Set<string>() };
  });
  const returned: ArrayBufferView[] = [];

  async function runOp(group: Group, { op, lane, name, results }: (typeof program)[number]): Promise<void> {
    const check = (holds: boolean, problem: string) => schedule.check(holds, `rank ${group.rank}, ${name}: ${problem}`);
    const [owned, signal] = [[] as ArrayBufferView[], signalOf(group)];
    try {
      const options = { name, lane, ...(signal && { signal }) };
      const {
        actual,
        expected,
        tolerance = 0,
      } = await op(group, options, (array) => {
        owned.push(array);
        return array;
      });
      const [got, wanted] = [Array.from(actual), Array.from(expected)];
      const isClose = (value: number, index: number) => Math.abs(got[index]! - value) <= tolerance * value;
      check(got.length === wanted.length && wanted.every(isClose), `expected ${wanted.join()}, got ${got.join()}`);
      if (tolerance > 0) check(results.add(got.join()).size === 1, 'another rank has other bits');
      check(![...unsent].some((header) => header.rank === group.rank && header.name === name), 'it has unsent frames');
    } catch (error) {
      check(schedule.hasFailed, String(error));
    }
    owned.forEach(spoil);
    returned.push(...owned);
  }

  const ranks = groups.map(async (group) => {
    const [caller, running] = [schedule.actor(), [] as Promise<void>[]];
    for (const entry of program) {
      running.push(runOp(group, entry));
      const pace = schedule.random();
      if (pace < 0.15) await running.at(-1);
      else if (pace < 0.4) await new Promise<void>((run) => caller({ run }));
    }
    await Promise.all(running);
  });
  await schedule.finish(Promise.all(ranks));
  expect(
    returned.filter((array) => !isSpoiled(array)),
    'buffers written to after their op had settled',
  ).toEqual([]);
}
