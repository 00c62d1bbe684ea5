// Whatever changes a run's folder goes through this file, or through `rename` and `replaceFile`, which build on it. A
// process may be suspended at any moment and wake after another has taken its run, so each change asks anew.
import fs from 'node:fs';
import { resolve, sep } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { lacksRoom } from './passing-faults.ts';

export { lacksRoom, systemErrorName, writeRemedy } from './passing-faults.ts';

/** The rules for this process's writes to a folder. */
export interface FolderGuard {
  /** The fence. It throws if this process may not change the folder now. */
  readonly assertMayWrite?: (path: string) => void;
  /** The fence of asynchronous writes, because a stalled disk must not block the event loop. By default it is the other. */
  readonly confirmMayWrite?: (path: string) => Promise<void>;
  /** Sees to room for a write that has lacked it, and returns whether another attempt may succeed. */
  readonly makeRoom?: (writer: Writer) => boolean | Promise<boolean>;
}

/** A write that `waits` for room would otherwise be lost, and one that `catches up` is repeated later anyway. */
export type Writer = 'waits' | 'catches up';

const ROOM_POLL_MS = 200;

const guards = new Set<FolderGuard & { readonly prefix: string }>();

/** Applies a guard to a folder and everything in it, until the result is disposed of. */
export function guardFolder(folder: string, guard: FolderGuard): Disposable {
  const entry = { ...guard, prefix: resolve(folder) + sep };
  guards.add(entry);
  return { [Symbol.dispose]: () => void guards.delete(entry) };
}

function guardsOf(path: string): FolderGuard[] {
  return [...guards].filter(({ prefix }) => (resolve(path) + sep).startsWith(prefix));
}

/** @throws The error of a fence around `path` */
export function assertMayWrite(path: string): void {
  for (const guard of guardsOf(path)) guard.assertMayWrite?.(path);
}

/** The form of {@link assertMayWrite} for asynchronous writes. */
export async function confirmMayWrite(path: string): Promise<void> {
  for (const guard of guardsOf(path)) {
    if (guard.confirmMayWrite === undefined) guard.assertMayWrite?.(path);
    else await guard.confirmMayWrite(path);
  }
}

/** Returns the function of `node:fs` behind the fence. Its first argument is the path that it changes. */
function fenced<F extends (...args: never[]) => unknown>(change: F): F {
  return ((...args: Parameters<F>) => {
    assertMayWrite(String(args[0]));
    return change(...args);
  }) as F;
}

function fencedAsync<F extends (...args: never[]) => Promise<unknown>>(change: F): F {
  return (async (...args: Parameters<F>) => {
    await confirmMayWrite(String(args[0]));
    return await change(...args);
  }) as F;
}

export const mkdirSync: typeof fs.mkdirSync = fenced(fs.mkdirSync);
export const rmSync: typeof fs.rmSync = fenced(fs.rmSync);
export const writeFileSync: typeof fs.writeFileSync = fenced(fs.writeFileSync);
export const mkdir: typeof fs.promises.mkdir = fencedAsync(fs.promises.mkdir);
export const openToWrite: typeof fs.promises.open = fencedAsync(fs.promises.open);
export const rm: typeof fs.promises.rm = fencedAsync(fs.promises.rm);

/** Repeats a write to `path` as long as it lacks room and the folder's guard expects some. */
export async function withRoom<T>(path: string, write: () => Promise<T>, writer: Writer = 'waits'): Promise<T> {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await write();
    } catch (error) {
      if (!lacksRoom(error) || !(await makeRoomAt(path, writer))) throw error;
      if (!isFirst) await sleep(ROOM_POLL_MS);
    }
  }
}

/** The synchronous form of {@link withRoom}, for a folder whose guard answers at once. A wait blocks the thread. */
export function withRoomSync<T>(path: string, write: () => T): T {
  for (let isFirst = true; ; isFirst = false) {
    try {
      return write();
    } catch (error) {
      if (!lacksRoom(error) || makeRoomAt(path) !== true) throw error;
      if (!isFirst) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ROOM_POLL_MS);
    }
  }
}

/** Asks the guard of the folder that holds `path` for room, and returns whether another attempt may succeed. */
export function makeRoomAt(path: string, writer: Writer = 'waits'): boolean | Promise<boolean> {
  const guard = guardsOf(path).find(({ makeRoom }) => makeRoom !== undefined);
  return guard?.makeRoom?.(writer) ?? false;
}
