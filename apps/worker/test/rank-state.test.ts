import { type Group, memoryGroups } from '@circlet/collective';
import type { Trainer } from '@circlet/training';
import { describe, expect, it } from 'vitest';
import { initialRankState, syncRankState } from '../src/elastic/rank-state.ts';
import { replicaCheck, type ReplicaEvidence } from '../src/elastic/replica-check.ts';
import { ReplicaUnsoundError } from '../src/errors.ts';
import { fakeTrainer } from './support/fake-trainer.ts';

const STEP = 3;

/** A trainer at step 3, in whose replica a bit may be wrong until it gets another's. */
async function trainerAt3(isSound: boolean): Promise<{ readonly trainer: Trainer; readonly isSound: () => boolean }> {
  const trainer = fakeTrainer();
  await trainer.restore({ step: STEP, tensors: new Map() });
  let isWrong = !isSound;
  const { hash } = trainer.replica;
  trainer.replica.hash = async (slice) => (isWrong ? Int32Array.of(-1, -1) : await hash(slice));
  const { restore } = trainer;
  trainer.restore = async (state) => {
    isWrong = false;
    await restore(state);
  };
  return { trainer, isSound: () => !isWrong };
}

/**
 * Members of a generation, of which the last is new and receives the state of rank 0.
 *
 * @param members whether the replica of each of the others is right
 */
async function joined(members: readonly boolean[], rankStates = members.map(initialRankState)) {
  const holders = await Promise.all(members.map(trainerAt3));
  const newcomer = fakeTrainer();
  const trainers = [...holders.map(({ trainer }) => trainer), newcomer];
  const groups = memoryGroups(trainers.length, { generation: 2 });
  const record = { generation: 2, rank: 0, members: [], step: STEP, batches: STEP, source: 0, resumePath: '' };
  const evidence: ReplicaEvidence[] = [];
  const taking = trainers.map(async (trainer, rank) => {
    const group = groups[rank] as Group;
    const ended = new AbortController().signal;
    const keepEvidence = (seen: ReplicaEvidence) => Promise.resolve(`evidence ${evidence.push(seen)}`);
    const none = () => Promise.reject(new Error('somebody has the state'));
    const rankState = rankStates[rank] ?? initialRankState();
    const care = {
      trainer,
      group,
      rankState,
      gpuName: '',
      ended,
      onDifference: () => undefined,
      keepEvidence,
    };
    const { settle } = replicaCheck(care);
    const how = { settle, restoreCheckpoint: none, initialize: none, onProgress: () => undefined };
    await syncRankState(rankState, trainer, group, { ...record, rank, receivers: [holders.length] }, how).catch(
      (error: unknown) => {
        // The others wait for it until its process ends; where nobody is believed, all come to that by themselves.
        if (error instanceof ReplicaUnsoundError) group.abort('it has ended');
        throw error;
      },
    );
  });
  const ofHolders = await Promise.allSettled(taking.slice(0, holders.length));
  if (ofHolders.some(({ status }) => status === 'rejected')) groups[0]?.abort('they have ended');
  const outcomes = await Promise.allSettled(taking);
  return {
    evidence,
    codes: outcomes.map((outcome) =>
      outcome.status === 'fulfilled' ? null : (outcome.reason as { code: string }).code,
    ),
    areSound: holders.map(({ isSound }) => isSound()),
    newcomerStep: newcomer.step,
  };
}

describe('a worker whose weights the other ranks cannot continue from', () => {
  it('starts over where there is no checkpoint', async () => {
    const { trainer } = await trainerAt3(true);
    const [group] = memoryGroups(1, { generation: 2 }) as [Group];
    const rankState = { ...initialRankState(), hasState: true };
    rankState.progress.position = STEP;
    const record = {
      generation: 2,
      rank: 0,
      members: [],
      step: 0,
      batches: 0,
      source: -1,
      receivers: [],
      resumePath: '',
    };
    await syncRankState(rankState, trainer, group, record, {
      settle: () => Promise.reject(new Error('nobody gets a copy')),
      restoreCheckpoint: () => Promise.resolve(null),
      initialize: () => Promise.resolve(),
      onProgress: () => undefined,
    });
    expect([trainer.step, rankState.progress.position, rankState.hasState]).toEqual([0, 0, true]);
  });
});

describe('a rank that is a step behind', () => {
  it('keeps the position of its old weights when the copy is interrupted', async () => {
    const record = { generation: 2, members: [], step: STEP, batches: STEP, source: 0, receivers: [1], resumePath: '' };
    const none = () => Promise.reject(new Error('somebody has the state'));
    const how = {
      settle: () => Promise.resolve(),
      restoreCheckpoint: none,
      initialize: none,
      onProgress: () => undefined,
    };
    const places = memoryGroups(2, { generation: 2 }).map(async (group, rank) => {
      const trainer = fakeTrainer();
      const { restore } = trainer;
      await restore({ step: STEP - rank, tensors: new Map() });
      trainer.restore = (state) => restore(state).then(() => group.abort('the source is lost'));
      const rankState = { ...initialRankState(), hasState: true };
      rankState.progress.position = trainer.step;
      await Promise.allSettled([syncRankState(rankState, trainer, group, { ...record, rank }, how)]);
      return [trainer.step, rankState.progress.position];
    });
    expect((await Promise.all(places))[1]).toEqual([STEP, STEP]);
  });
});

describe('a new rank', () => {
  it('receives the state that all others have', async () => {
    expect(await joined([true, true])).toEqual({
      evidence: [],
      codes: [null, null, null],
      areSound: [true, true],
      newcomerStep: STEP,
    });
  });

  it('never receives diverged weights, which would give them the majority', async () => {
    const { evidence, codes, newcomerStep } = await joined([false, true]);
    const undecided = 'CIRCLET_WORKER_REPLICAS_UNDECIDED';
    expect(codes).toEqual([undecided, undecided, expect.stringMatching(/^CIRCLET_COLLECTIVE_/)]);
    expect(evidence).toMatchObject([{ verdict: 'undecided', slices: [{ hashes: ['ffffffffffffffff', /./, ''] }] }]);
    expect(newcomerStep).toBe(0);
  });

  it("receives the majority's state when the source rank has diverged", async () => {
    const { evidence, codes, areSound, newcomerStep } = await joined([false, true, true]);
    expect(codes).toEqual([null, null, null, null]);
    expect(evidence).toMatchObject([{ verdict: 'heal', ranks: [0] }]);
    expect(areSound).toEqual([true, true, true]);
    expect(newcomerStep).toBe(STEP);
  });

  it('causes the quarantine of a rank that has diverged for the second time', async () => {
    const rankStates = [initialRankState(), initialRankState(), initialRankState()];
    await joined([false, true, true], rankStates);
    const { evidence, codes } = await joined([false, true, true], rankStates);
    expect(evidence).toMatchObject([{ verdict: 'set aside', ranks: [0] }]);
    expect(codes[0]).toBe('CIRCLET_WORKER_REPLICA_UNSOUND');
  });
});
