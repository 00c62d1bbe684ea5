import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { holderOf, type LockRecord, type LockStore, takeLock, Tenure, watchLock } from '../src/lease.ts';

const NUM_POLLS = 4;
const lockOf = (holder: string, stamp = 0): LockRecord => ({ text: `${holder}\nsecret id\n`, stamp });
const OWN = lockOf('this job');

/** A lock that another job changes: `others` gives what the reads of these numbers, and the later ones, find. */
function storeWith(others: Record<number, LockRecord | null>, more: Partial<LockStore> = {}) {
  const store: LockStore & { record: LockRecord | null; numReads: number; waitedFor: string[] } = {
    record: null,
    numReads: 0,
    waitedFor: [],
    read() {
      const change = others[store.numReads++];
      return (store.record = change === undefined ? store.record : change);
    },
    write: () => {
      store.record = OWN;
      return 'written';
    },
    isOwn: (text) => text === OWN.text,
    isAlive: () => undefined,
    onWait: (holder) => void store.waitedFor.push(holder),
    pollMs: 1,
    staleMs: NUM_POLLS,
    ...more,
  };
  return store;
}

describe('a job that starts', () => {
  it.each<[string, Record<number, LockRecord | null>, string | null, Partial<LockStore>?]>([
    ['there is no lock', {}, null],
    ['the holder was killed', { 0: lockOf('a') }, null],
    ['the holder ends meanwhile', { 0: lockOf('a'), 2: null }, null],
    ['the holder renews at the last moment', { 0: lockOf('a'), [NUM_POLLS]: lockOf('a', 1) }, 'a'],
    ['a rival has replaced the stale lock', { 0: lockOf('a'), 2: lockOf('b', 1) }, 'b'],
    ['the holder is suspended', { 0: lockOf('a') }, 'a', { isAlive: () => true }],
    ['a rival writes just after it', { 1: lockOf('b'), 3: lockOf('b', 1) }, 'b'],
    ['a rival writes just before it', { 1: lockOf('b'), 2: lockOf('b', 1) }, 'b', { write: () => 'refused' }],
    [
      'its own earlier write arrives late',
      { 0: lockOf('a'), 2: { ...OWN, stamp: 1 } },
      null,
      { isAlive: (text) => (text === OWN.text ? false : undefined) },
    ],
    ['a rival has come and gone', { 1: null }, null],
  ])('owns the lock or names its holder if %s', async (_when, others, holder, more) => {
    const store = storeWith(others, more);
    const refusal = await takeLock(store, 'runs/x');
    if (holder === null) expect([refusal, store.record]).toEqual([null, OWN]);
    else
      expect([refusal, store.record?.text]).toEqual([
        expect.stringMatching(`runs/x.*, ${holder}\\.`),
        lockOf(holder).text,
      ]);
  });

  it('gives the write of a rival who has seen the same stale lock time to arrive', async () => {
    const store = storeWith({ 0: lockOf('a') }, { isAlive: (text) => text === lockOf('b').text });
    store.write = () => {
      setTimeout(() => (store.record = lockOf('b')));
      store.record = OWN;
      return 'written';
    };
    expect(await takeLock(store, 'runs/x')).toMatch(/runs\/x.*, b\./);
  });

  it('says for whom it waits, and waits no longer than a lock takes to go stale', async () => {
    const store = storeWith({ 0: lockOf('a') });
    expect(await watchLock(store)).toEqual({ record: lockOf('a'), holder: null });
    expect([store.waitedFor, store.numReads]).toEqual([['a'], 1 + NUM_POLLS]);
  });

  it('does not wait for a holder that is known to have ended, nor after it has created the lock atomically', async () => {
    const store = storeWith({ 0: lockOf('a') }, { isAlive: () => false, write: () => 'created', pollMs: 3_600_000 });
    expect([await takeLock(store, ''), store.waitedFor]).toEqual([null, []]);
  });

  it('stops waiting when it is cancelled', async () => {
    const store = storeWith({ 0: lockOf('a') }, { signal: AbortSignal.abort() });
    await expect(takeLock(store, '')).rejects.toMatchObject({ name: 'AbortError' });
  });
});

describe('the holder', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'performance'] }));
  afterEach(() => void vi.useRealTimers());

  it.each([
    ['its own lock', OWN.text, 1_000, true],
    ['another’s lock', lockOf('a').text, 0, false],
    ['no lock', null, NUM_POLLS - 1, true],
    ['no lock', null, NUM_POLLS, false],
  ])('that finds %s (%j) %i ms after its renewal still holds it: %s', (_what, found, silentMs, expected) => {
    const tenure = new Tenure(storeWith({}));
    vi.advanceTimersByTime(silentMs);
    expect(tenure.holds(found)).toBe(expected);
  });

  it('keeps the first cause of a loss', async () => {
    const [tenure, first] = [new Tenure(storeWith({})), new Error('first')];
    expect([tenure.lost, tenure.lose(first), tenure.lose(new Error('second'))]).toEqual([null, first, first]);
    await expect(tenure.whenLost).rejects.toBe(first);
  });
});

it('names a holder safely, whatever its lock contains', () => {
  expect([null, '', '\nid'].map(holderOf)).toEqual(['another job', 'another job', 'another job']);
  expect(holderOf(`\u001b[2J${'x'.repeat(9_000)}`)).toMatch(/^[ -~…]{1,310}$/);
});
