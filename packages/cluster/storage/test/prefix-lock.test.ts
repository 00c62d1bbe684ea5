// The rules of the lock, on a simulated clock and bucket. prefix-lock.long.test.ts uses the real SDK.
import { setMaxListeners } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { ownerTag } from '@circlet/common/shared-cache';
import { failure, naming } from '@circlet/testing/matchers';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { lockPrefix } from '../src/prefix-lock.ts';
import { s3Client } from '../src/s3-client.ts';

vi.mock('../src/s3-client.ts');

const KEY = 'run/.coordinator-lock';
const RIVAL = 'process 1 on elsewhere\n';
const LOCKED = failure('CIRCLET_STORAGE_LOCKED');
let objects: Map<string, string>;

const after = (ms: number) => new Promise((wake) => setTimeout(wake, ms));
const pass = (seconds: number) => vi.advanceTimersByTimeAsync(1000 * seconds);
const s3Error = (name: string) => Object.assign(new Error(name), { name });

beforeEach(() => {
  objects = new Map();
  vi.useFakeTimers();
  vi.spyOn(timers, 'setTimeout').mockImplementation(after as never);
  syncBuiltinESMExports();
  vi.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => {
    const timeout = new AbortController();
    setTimeout(() => timeout.abort(), ms);
    return timeout.signal;
  });
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Starts a job. `link.before` runs before the bucket gets each of its requests, and may delay or fail it. */
function job(url = 's3://bucket/run') {
  const link = { before: (_kind: string): unknown => undefined, requests: [] as string[] };
  type Input = Record<'Bucket' | 'Key' | 'Body' | 'Prefix', string>;
  const bucket = {
    GetObject({ Key }: Input) {
      const text = objects.get(Key);
      if (text === undefined) throw s3Error('NoSuchKey');
      return { Body: { transformToString: () => text } };
    },
    PutObject: ({ Key, Body }: Input) => objects.set(Key, Body),
    DeleteObject: ({ Key }: Input) => objects.delete(Key),
    ListObjectsV2({ Prefix }: Input) {
      const Contents = [...objects.keys()].filter((Key) => Key.startsWith(Prefix)).map((Key) => ({ Key }));
      return Contents.length === 0 ? {} : { Contents };
    },
  };
  const commandOf = (kind: string) =>
    function (input: Input) {
      return { kind, input };
    };
  const commands = Object.fromEntries(Object.keys(bucket).map((kind) => [`${kind}Command`, commandOf(kind)]));
  const send = async (command: { kind: keyof typeof bucket; input: Input }, options: { abortSignal: AbortSignal }) => {
    const { abortSignal } = options;
    setMaxListeners(0, abortSignal);
    link.requests.push(command.kind);
    await new Promise((resolve, reject) => {
      abortSignal.throwIfAborted();
      abortSignal.addEventListener('abort', () => reject(s3Error('AbortError')));
      after(0)
        .then(() => link.before(command.kind))
        .then(resolve, reject);
    });
    return bucket[command.kind](command.input);
  };
  vi.mocked(s3Client).mockReturnValueOnce((_action, operation) => operation({ commands, client: { send } } as never));
  const notes: string[] = [];
  const lock = lockPrefix(url, (text) => notes.push(text));
  return {
    lock,
    link,
    notes,
    mayWrite: () => outcomeOf(lock.confirm()),
    end: () => outcomeOf(lock[Symbol.asyncDispose]()),
  };
}

/** Lets the time pass until a promise has settled, and returns true or its error. */
async function outcomeOf(promise: PromiseLike<void>): Promise<unknown> {
  let outcome: unknown;
  promise.then(
    () => (outcome = true),
    (error: unknown) => (outcome = error),
  );
  for (let turn = 0; turn < 1_000 && outcome === undefined; turn++) await pass(0.1);
  return outcome;
}

async function holder() {
  const started = job();
  expect(await started.mayWrite()).toBe(true);
  return started;
}

const outage = () => Promise.reject(s3Error('ServiceUnavailable'));
const never = () => new Promise(() => undefined);

it.each([
  ['s3://bucket/run', KEY],
  ['s3://bucket', '.coordinator-lock'],
])('locks %s at %s, and leaves nothing behind', async (url, key) => {
  const only = job(url);
  expect([await only.mayWrite(), [...objects.keys()], only.notes]).toEqual([true, [key], []]);
  await only.end();
  only.link.requests.length = 0;
  await pass(60);
  expect([objects.size, only.link.requests]).toEqual([0, []]);
});

it('refuses a second job for good, which leaves the first its lock', async () => {
  const first = await holder();
  const second = job();
  expect(await second.mayWrite()).toEqual(failure('CIRCLET_STORAGE_LOCKED', `process ${process.pid}`));
  second.link.requests.length = 0;
  await first.end();
  expect(await second.mayWrite()).toEqual(LOCKED);
  await second.end();
  expect(second.link.requests).toEqual([]);
});

it('costs an upload no request while the heartbeats succeed', async () => {
  const { lock, link } = await holder();
  for (let second = 0; second < 60; second++) {
    await pass(1);
    link.requests.length = 0;
    const confirmed = lock.confirm();
    await pass(0);
    expect(link.requests).toEqual([]);
    await confirmed;
  }
});

it.each([
  ['on another host', RIVAL, 20, [naming('elsewhere', '20 s')]],
  // Linux allows no process ID above 2^22.
  ['on this host', ownerTag().replace(`-${process.pid}-`, `-${2 ** 23}-`), 0, []],
])('succeeds a job that was killed %s', async (_where, text, seconds, notes) => {
  objects.set(KEY, text);
  const beganMs = Date.now();
  const next = await holder();
  expect((Date.now() - beganMs) / 1000 - seconds).toSatisfy((late: number) => late >= 0 && late < 2);
  expect(next.notes).toEqual(notes);
});

it('does not overwrite a rival who has come since its first look', async () => {
  const late = job();
  late.link.before = () => late.link.requests.length > 1 && objects.set(KEY, `${RIVAL}${Date.now()}`);
  expect(await late.mayWrite()).toEqual(LOCKED);
  expect(late.link.requests).not.toContain('PutObject');
});

it('recognises its own write whose answer was lost', async () => {
  const only = job();
  only.link.before = () => (only.link.requests.at(-2) === 'PutObject' ? outage() : undefined);
  expect(await only.mayWrite()).toEqual(s3Error('ServiceUnavailable'));
  only.link.before = () => undefined;
  expect([await only.mayWrite(), only.notes]).toEqual([true, []]);
});

it('stops a job that is cut off well before its successor may write, and keeps it out afterwards', async () => {
  const first = await holder();
  first.link.before = outage;
  const second = job();
  for (let turn = 0; (await first.mayWrite()) === true; turn++) expect(turn).toBeLessThan(200);
  const stoppedMs = Date.now();
  expect(await second.mayWrite()).toBe(true);
  expect(Date.now() - stoppedMs).toBeGreaterThan(8_000);

  first.link.before = () => undefined;
  expect(await outcomeOf(first.lock.whenLost)).toEqual(failure('CIRCLET_STORAGE_LOCKED', 'lost the lock'));
  await first.end();
  expect([await first.mayWrite(), objects.has(KEY), await second.mayWrite()]).toEqual([LOCKED, true, true]);
});

it('ends at once a job whose lock a rival has taken', async () => {
  const first = await holder();
  objects.set(KEY, RIVAL);
  await pass(4);
  expect([await first.mayWrite(), objects.get(KEY)]).toEqual([LOCKED, RIVAL]);
});

it.each([
  ['a user has removed', 0, true],
  ['is missing after a long outage, in which another job may have come and gone', 30, LOCKED],
])('decides about a lock that %s', async (_what, outageSeconds, outcome) => {
  const only = await holder();
  await pass(60);
  only.link.before = outage;
  await pass(outageSeconds);
  objects.clear();
  only.link.before = () => undefined;
  await pass(5);
  expect([await only.mayWrite(), objects.has(KEY)]).toEqual([outcome, outcome === true]);
});

it.each([
  ['GetObject', 8, true],
  ['GetObject', 12, false],
  ['PutObject', 8, true],
  ['PutObject', 12, false],
])('lets a heartbeat whose %s takes %i s write: %s', async (slowKind, seconds, isWritten) => {
  const only = await holder();
  const before = objects.get(KEY);
  only.link.before = (kind) => kind === slowKind && after(1000 * seconds);
  await pass(seconds + 4);
  expect(objects.get(KEY) !== before).toBe(isWritten);
});

it('lets an upload try again when the heartbeat that it has waited for gives up', async () => {
  const only = await holder();
  only.link.before = () => {
    only.link.before = () => undefined;
    return after(12_000).then(outage);
  };
  await pass(11);
  expect(await only.mayWrite()).toBe(true);
});

it('removes its lock after a heartbeat that is under way', async () => {
  const only = await holder();
  only.link.before = (kind) => kind === 'PutObject' && after(2_000);
  await pass(4);
  await only.end();
  await pass(10);
  expect(objects.size).toBe(0);
});

it.each(['GetObject', 'DeleteObject'])('does not delay the exit for a %s that hangs', async (hanging) => {
  const only = await holder();
  only.link.before = (kind) => kind === hanging && never();
  const beganMs = Date.now();
  expect(await only.end()).toBe(true);
  expect(Date.now() - beganMs).toBeLessThan(5_000);
});

it.each([
  ['AccessDenied', [], true],
  ['AccessDenied', [`${KEY}.old`], true],
  ['AccessDenied', [KEY, `${KEY}.old`], false],
  ['InternalError', [], false],
])('takes %s for a missing lock if the bucket has %j: %s', async (name, keys, isMissing) => {
  for (const key of keys) objects.set(key, RIVAL);
  const only = job();
  only.link.before = (kind) =>
    kind === 'GetObject' && !only.link.requests.includes('PutObject') && Promise.reject(s3Error(name));
  expect(await only.mayWrite()).toEqual(isMissing || s3Error(name));
});

it('does not keep its process alive with its heartbeats', async () => {
  using setInterval = vi.spyOn(globalThis, 'setInterval');
  await holder();
  expect((setInterval.mock.results[0]?.value as NodeJS.Timeout).hasRef()).toBe(false);
});

it('keeps no timer once its lock is removed', async () => {
  const only = await holder();
  // The timeout of its first write is over by then.
  only.link.before = (kind) => kind === 'GetObject' && outage();
  await pass(10);
  only.link.before = () => undefined;
  await only.end();
  expect(vi.getTimerCount()).toBe(0);
});
