// A disk may fail on some ranks only, but saving a checkpoint needs all of them. So a rank that cannot read its images
// first tells the others, at the next point where they meet.
import { hostname } from 'node:os';
import type { Group } from '@circlet/collective';
import { isStorageOutage } from '@circlet/common';
import { currentDiskFault, watchDisk } from '@circlet/data/internal';
import type { ControlLink } from '../control/control-link.ts';
import { ValidationStopped } from './validation.ts';

/**
 * All ranks throw this when one of them has given up on its disk. Those with a `fault` then exit with it, and the others
 * wait until the coordinator dissolves the generation.
 */
export class ReadsFailed extends Error {
  readonly fault: Error | null;

  constructor(fault: Error | null) {
    super(fault?.message ?? 'another rank cannot read its images');
    this.fault = fault;
  }
}

/** Shows this process's waits for the disk in its heartbeats and in the run's log. A request to stop ends them. */
export function reportDiskWaits(link: ControlLink): Disposable {
  return watchDisk({
    onWait: (fault) => link.setWait(fault === null ? null : 'waiting for the disk'),
    warn: (text) => link.send('note', { level: 'warn', text: `${hostname()} (pid ${process.pid}): ${text}` }),
    isStopped: () => link.stopRequested,
  });
}

/** A `catch` handler that returns an error which the ranks must share, and rethrows any other. */
export function asInterruption(error: unknown): Error {
  if (error instanceof ValidationStopped || isStorageOutage(error)) return error as Error;
  throw error;
}

interface Ranks {
  readonly group: Group;
  readonly signal: AbortSignal;
  readonly isStopped?: (() => boolean) | undefined;
}

const [DONE, STOPPED, DISK_FAULT] = [0, 1, 2];

/**
 * Tells all ranks whether any has left its work unfinished. Every rank must call it.
 *
 * @param own - What has interrupted this rank, if anything.
 * @returns Whether a request to stop has interrupted a rank.
 * @throws ReadsFailed
 */
export async function shareInterruption({ group, signal, isStopped }: Ranks, own: Error | null): Promise<boolean> {
  let status = DONE;
  if (own !== null) status = own instanceof ValidationStopped || isStopped?.() === true ? STOPPED : DISK_FAULT;
  const counts = new Array<number>(group.size).fill(1);
  const statuses = await group.allGather(Int32Array.of(status), counts, { name: 'interruption', signal });
  if (statuses.includes(STOPPED)) return true;
  // A rank that is ahead by a prefetched batch may be waiting for the same disk, and would only fail minutes later.
  if (statuses.includes(DISK_FAULT)) throw new ReadsFailed(own ?? currentDiskFault());
  return false;
}

/**
 * Runs work that reads images or takes long, and that differs between the ranks. Every rank must call it.
 * @throws ValidationStopped or ReadsFailed on all ranks, if one of them is interrupted
 */
export async function interruptibly<T>(ranks: Ranks, work: () => Promise<T>): Promise<T> {
  const outcome = await work().then((result) => ({ result }), asInterruption);
  const own = outcome instanceof Error ? outcome : null;
  if (await shareInterruption(ranks, own)) throw new ValidationStopped();
  return (outcome as { result: T }).result;
}
