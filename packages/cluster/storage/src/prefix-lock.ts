// An S3 prefix is locked by a lease, which its holder renews by rewriting an object. It uses no conditional writes, which
// several stores refuse or silently ignore. A holder that finds another's name there stops writing.
import { hostname } from 'node:os';
import { holderOf, leaseClockMs, type LockStore, takeLock, Tenure } from '@circlet/common/internal';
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
  const staleMs = STALE_HEARTBEATS * beatMs;
  const released = new AbortController();
  const { signal } = released;
  let numWrites = 0;
  let isTaken = false;
  let pendingAttempt: Promise<void> | null = null;
  const tenure = new Tenure<StorageLockedError>({ isOwn, staleMs });

  /**
   * Writes the lock if `isFree` accepts the text that is `found` there. `atMs` is when the attempt began, or null if the
   * lock was not free. A write that hangs is given up, and its retry checks again.
   */
  const writeIf = (isFree: (text: string | null) => boolean): Promise<{ found: string | null; atMs: number | null }> =>
    request(
      `lock ${url}`,
      async (sdk) => {
        const atMs = leaseClockMs();
        const found = await readText(sdk, lockObject, signal);
        if (!isFree(found)) return { found, atMs: null };
        // A process that was suspended meanwhile would overwrite the lock of its successor.
        if (leaseClockMs() - atMs > staleMs / 2) throw new Error('the answer has come too late');
        // The counter makes every heartbeat change the text.
        const put = new sdk.commands.PutObjectCommand({ ...lockObject, Body: `${owner}${numWrites++}\n` });
        await sdk.client.send(put, { abortSignal: AbortSignal.any([signal, AbortSignal.timeout(staleMs / 2)]) });
        return { found, atMs };
      },
      signal,
    );

  const store: LockStore = {
    async read() {
      const text = await request(`lock ${url}`, (sdk) => readText(sdk, lockObject, signal), signal);
      return text === null ? null : { text, stamp: text };
    },
    async write(stale) {
      const { atMs } = await writeIf((text) => text === null || text === stale?.text || isOwn(text));
      if (atMs === null) return 'refused';
      tenure.renewedAtMs = atMs;
      return 'written';
    },
    isOwn,
    isAlive: (text) => (isOwn(text) || hasOwnerEnded(text) ? false : undefined),
    onWait: (holder) =>
      note(`${url} is locked by ${holder}. Waiting up to ${staleMs / 1000} s to see whether it still runs.`),
    pollMs: beatMs / 4,
    staleMs,
    signal,
  };

  async function acquire(): Promise<void> {
    const refusal = await takeLock(store, url);
    if (refusal !== null) throw tenure.lose(new StorageLockedError(refusal));
    isTaken = true;
  }

  async function renew(): Promise<void> {
    const { found, atMs } = await writeIf((text) => tenure.holds(text));
    if (atMs === null) {
      const message = `This job stops, because it lost the lock of ${url} to ${holderOf(found)}. Give each job its own --run-dir.`;
      throw tenure.lose(new StorageLockedError(message));
    }
    tenure.renewedAtMs = atMs;
  }

  /** Takes or renews the lock, or joins the attempt that is under way. */
  function acquireOrRenew(): Promise<void> {
    if (tenure.lost !== null) return Promise.reject(tenure.lost);
    return (pendingAttempt ??= (isTaken ? renew() : acquire()).finally(() => (pendingAttempt = null)));
  }

  const beat = (): void => void acquireOrRenew().catch(() => undefined);
  const heartbeat = setInterval(beat, beatMs).unref();
  beat();
  return {
    whenLost: tenure.whenLost,
    async confirm() {
      const isFresh = (): boolean =>
        tenure.lost === null && isTaken && leaseClockMs() - tenure.renewedAtMs <= staleMs / 2;
      // A pending heartbeat may have few retries left, so its failure is ignored, and a new attempt follows.
      if (isTaken && !isFresh()) await pendingAttempt?.catch(() => undefined);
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
