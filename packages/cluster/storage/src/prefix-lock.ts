// An S3 prefix is locked by a lease: an object that its holder keeps rewriting. Others watch it for a change, so hosts'
// clocks need not agree. It uses no conditional writes, which several stores refuse or silently ignore. Instead a new
// holder reads its object back, and a holder that finds another's name there stops writing.
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { readable } from '@circlet/common';
import { hasOwnerEnded, ownerTag } from '@circlet/common/shared-cache';
import { StorageLockedError } from './errors.ts';
import { s3Client, type Sdk } from './s3-client.ts';
import { parseS3Url } from './s3-url.ts';

/** The name of the lock's object below the prefix. */
export const PREFIX_LOCK = '.coordinator-lock';

/** Google's and Cloudflare's stores allow only one write a second to an object. */
const HEARTBEAT_MS = 4_000;
/** A lock that stays unchanged for this many heartbeats belongs to a job that was killed. */
const STALE_HEARTBEATS = 5;

/** Keeps other jobs out of a prefix until it is disposed of. */
export interface PrefixLock extends AsyncDisposable {
  /**
   * Resolves when this process may write below the prefix. It sends no request while the heartbeats succeed.
   * @throws StorageLockedError when a live job holds the lock, and other StorageErrors
   */
  confirm(): Promise<void>;
  /** Rejects with a `StorageLockedError` if another job holds the prefix, or takes it while this one is suspended. */
  readonly whenLost: Promise<never>;
}

/**
 * Starts to take the lock of a prefix, for which `confirm` waits.
 *
 * @param note - Receives a sentence when there is a lock to wait for.
 * @throws StorageUsageError
 */
export function lockPrefix(prefix: string, note: (text: string) => void, beatMs: number = HEARTBEAT_MS): PrefixLock {
  const { bucket, key, url } = parseS3Url(prefix);
  const lockObject = { Bucket: bucket, Key: key === '' ? PREFIX_LOCK : `${key}/${PREFIX_LOCK}` };
  const request = s3Client();
  const owner = `process ${process.pid} on ${hostname()}\n${ownerTag()}\n`;
  const isOwn = (text: string | null): boolean => text?.startsWith(owner) === true;
  // A write may take, and is trusted for, only half of `staleMs`. The rest is a safety margin before others take over.
  const [staleMs, pollMs] = [STALE_HEARTBEATS * beatMs, beatMs / 4];
  const released = new AbortController();
  const { signal } = released;
  let numWrites = 0;
  /** The time at which the last successful write began, or null before the lock is taken. */
  let renewedAtMs: number | null = null;
  let pendingAttempt: Promise<void> | null = null;
  let lostError: StorageLockedError | null = null;
  let onLost: (error: Error) => void = () => undefined;
  const whenLost = new Promise<never>((_resolve, reject) => (onLost = reject));
  // The rejection must not count as unhandled if nobody awaits it.
  whenLost.catch(() => undefined);

  const read = (): Promise<string | null> => request(`lock ${url}`, (sdk) => readText(sdk, lockObject, signal), signal);

  /**
   * Writes the lock if `isFree` accepts the text that is `found` there. `atMs` is when the attempt began, or null if the
   * lock was not free. A write that hangs is given up, and its retry checks again.
   */
  const writeIf = (isFree: (text: string | null) => boolean): Promise<{ found: string | null; atMs: number | null }> =>
    request(
      `lock ${url}`,
      async (sdk) => {
        const atMs = Date.now();
        const found = await readText(sdk, lockObject, signal);
        if (!isFree(found)) return { found, atMs: null };
        // A process that was suspended meanwhile would overwrite the lock of its successor.
        if (Date.now() - atMs > staleMs / 2) throw new Error('the answer has come too late');
        // The counter makes every heartbeat change the text.
        const put = new sdk.commands.PutObjectCommand({ ...lockObject, Body: `${owner}${numWrites++}\n` });
        await sdk.client.send(put, { abortSignal: AbortSignal.any([signal, AbortSignal.timeout(staleMs / 2)]) });
        return { found, atMs };
      },
      signal,
    );

  /** Takes the lock if it is absent or this process's, if its owner has exited, or if it is unchanged for `staleMs`. */
  async function acquire(): Promise<void> {
    const initial = await read();
    let found = initial;
    if (initial !== null && !isOwn(initial) && !hasOwnerEnded(initial)) {
      note(`${url} is locked by ${holderOf(initial)}. Waiting up to ${staleMs / 1000} s to see whether it still runs.`);
      for (let waitedMs = 0; waitedMs < staleMs && found === initial; waitedMs += pollMs) {
        await sleep(pollMs, undefined, { signal });
        found = await read();
      }
    }
    // A live holder's heartbeat would have changed the text and ended the wait. An unchanged lock is therefore stale.
    const { atMs: writtenAtMs } = await writeIf((text) => text === null || text === initial || isOwn(text));
    // Of two jobs that write at once, the later one keeps the lock.
    if (writtenAtMs !== null) await sleep(pollMs);
    found = await read();
    if (writtenAtMs === null || (found !== null && !isOwn(found))) {
      throw new StorageLockedError(
        `The run in ${url} still has a coordinator, ${holderOf(found)}. Stop that job, or choose another --run-dir.`,
      );
    }
    renewedAtMs = writtenAtMs;
  }

  async function renew(lastRenewedAtMs: number): Promise<void> {
    // After a long silence, a missing lock may mean that another job has come and gone.
    const { found, atMs: writtenAtMs } = await writeIf(
      (text) => isOwn(text) || (text === null && Date.now() - lastRenewedAtMs < staleMs),
    );
    if (writtenAtMs === null) {
      throw new StorageLockedError(
        `This job stops, because it lost the lock of ${url} to ${holderOf(found)}. Give each job its own --run-dir.`,
      );
    }
    renewedAtMs = writtenAtMs;
  }

  /** Takes or renews the lock, or joins the attempt that is under way. */
  function acquireOrRenew(): Promise<void> {
    if (lostError !== null) return Promise.reject(lostError);
    if (pendingAttempt !== null) return pendingAttempt;
    const attempt = renewedAtMs === null ? acquire() : renew(renewedAtMs);
    pendingAttempt = attempt
      .catch((error: unknown) => {
        if (error instanceof StorageLockedError) {
          lostError = error;
          onLost(error);
        }
        throw error;
      })
      .finally(() => (pendingAttempt = null));
    return pendingAttempt;
  }

  const beat = (): void => void acquireOrRenew().catch(() => undefined);
  const heartbeat = setInterval(beat, beatMs).unref();
  beat();
  return {
    whenLost,
    async confirm() {
      const isFresh = (): boolean =>
        lostError === null && renewedAtMs !== null && Date.now() - renewedAtMs <= staleMs / 2;
      // A pending heartbeat may have few retries left, so its failure is ignored, and a new attempt follows.
      if (renewedAtMs !== null && !isFresh()) await pendingAttempt?.catch(() => undefined);
      if (!isFresh()) await acquireOrRenew();
    },
    async [Symbol.asyncDispose]() {
      clearInterval(heartbeat);
      // An outage must not delay the exit. The next job then waits until the lock is stale.
      const timer = setTimeout(() => released.abort(), beatMs);
      await pendingAttempt?.catch(() => undefined);
      const remove = async (sdk: Sdk): Promise<void> => {
        if (!isOwn(await readText(sdk, lockObject, signal))) return;
        await sdk.client.send(new sdk.commands.DeleteObjectCommand(lockObject), { abortSignal: signal });
      };
      if (numWrites > 0) await request(`unlock ${url}`, remove, signal).catch(() => undefined);
      clearTimeout(timer);
    },
  };
}

function holderOf(text: string | null): string {
  return text === null ? 'another job' : readable(text.split('\n', 1).join(), 300);
}

/** Returns null if there is no such object. */
async function readText(
  { client, commands }: Sdk,
  lockObject: { readonly Bucket: string; readonly Key: string },
  abortSignal: AbortSignal,
): Promise<string | null> {
  try {
    const { Body } = await client.send(new commands.GetObjectCommand(lockObject), { abortSignal });
    return (await Body?.transformToString()) ?? '';
  } catch (error) {
    const { name } = error as Error;
    if (name === 'NoSuchKey') return null;
    if (name !== 'AccessDenied') throw error;
    // Some releases of Ceph deny the read of a missing object to a user who may list only some prefixes of the bucket.
    const list = new commands.ListObjectsV2Command({ Bucket: lockObject.Bucket, Prefix: lockObject.Key });
    const { Contents = [] } = await client.send(list, { abortSignal });
    if (Contents.some(({ Key }) => Key === lockObject.Key)) throw error;
    return null;
  }
}
