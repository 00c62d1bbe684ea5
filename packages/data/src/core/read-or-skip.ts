// A bad sector and a failing server give the same errors, so Circlet does not guess which it has met. It waits for
// every image. When the wait is over, it skips a few images and says so, and gives up on the disk if there are more.
// A skip is no fact about the image, which is tried again whenever it is needed.
import { readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { readable } from '@circlet/common';
import { DiskFaultError } from '../errors.ts';
import { type DiskFault, diskFaultOf } from './disk-faults.ts';
import { systemPath } from './file-names.ts';
import type { ImageLocation } from './image-dataset.ts';
import { diskWatcher, retryRead, retrySeconds } from './retry-read.ts';

/** At most this many files or sectors may fail at a time. One that is given up counts until WINDOW more reads succeed. */
const MAX_FAILING = 3;
const WINDOW = 64;
const SECTOR_BYTES = 4_096;
/** A command waits this long for one of those few. */
const FEW_WAIT_SECONDS = 120;
/** A training run waits only this long, because its workers are idle meanwhile. */
const TRAINING_WAIT_SECONDS = 10;
/** This is the wait for a missing file, in which an unmounted disk makes further reads fail. */
const MISSING_WAIT_SECONDS = 1;

/** An image was skipped although it may be intact. `throwIfStorageFault` lets it pass, like a corrupt image's error. */
export class SkippedRead extends Error {
  /** A command that this error causes to fail exits with 1. */
  readonly isOutage = true;
}

let numReads = 0;
/** Maps each failing file or sector to the value of `numReads` at which it stops counting. */
const failing = new Map<string, number>();
/** The images whose last read was skipped, by `keyOf`. They get one attempt, and no further wait. */
const skips = new Map<string, DiskFaultError>();
let latest: DiskFaultError | undefined;
/** The value of `numReads` at the latest skip. A read that directly follows a skip gets the whole wait. */
let skippedAt = -1;
/** The value of `numReads` when a whole wait last ended in a skip. No other wait begins until a read has succeeded. */
let waitedOutAt = -1;
/** Whether a training run has waited in vain for files that are gone while their neighbors are there. */
let hasDeletedFiles = false;

/** Returns the fault for which this process has skipped an image, unless it has read the image since. */
export function skipOf(location: ImageLocation): DiskFaultError | undefined {
  return skips.size === 0 ? undefined : skips.get(keyOf(location));
}

/** Returns the fault of this process's latest skip. If that changes during some work, the result is incomplete. */
export function lastSkip(): DiskFaultError | undefined {
  return latest;
}

/** Forgets every failed read, as a new process would. Tests that share a process need this. */
export function forgetSkips(): void {
  failing.clear();
  skips.clear();
  [latest, skippedAt, waitedOutAt, hasDeletedFiles] = [undefined, -1, -1, false];
}

/** Counts a successful read. */
export function noteRead(location: ImageLocation): void {
  numReads++;
  if (skips.size > 0) skips.delete(keyOf(location));
}

/**
 * Reads an image, and repeats that while the disk fails. A read that stalls is never skipped, as it cannot be cancelled.
 * @throws SkippedRead, DiskFaultError, and the errors of `read` that are no fault of the disk
 */
export async function readOrSkip<T>(location: ImageLocation, read: () => Promise<T>): Promise<T> {
  const name = nameOf(location);
  let fault = null as DiskFault | null;
  let fewSinceMs = performance.now();
  const followsSkip = skippedAt === numReads;
  const skip = ({ reason }: DiskFault): never => {
    const seconds = (performance.now() - fewSinceMs) / 1000;
    const isNew = skipOf(location) === undefined;
    skips.set(keyOf(location), (latest = new DiskFaultError(name, reason, seconds)));
    skippedAt = numReads;
    if (isNew) diskWatcher().warn(`Skipped "${readable(name, 500)}" for now (${reason}). It may be intact.`);
    throw new SkippedRead(reason);
  };
  const faultOf = (error: unknown): DiskFault | null => {
    fault = diskFaultOf(error, name);
    if (fault === null) return null;
    if (skipOf(location) !== undefined || (hasDeletedFiles && looksDeleted(fault))) skip(fault);
    failing.set(sectorOf(location), Infinity);
    if (waitedOutAt === numReads) throw new DiskFaultError(name, fault.reason, retrySeconds());
    // The last images of an outage must not be skipped because the others have just recovered.
    if (!areFewFailing()) fewSinceMs = performance.now();
    else if (performance.now() - fewSinceMs >= 1000 * earlySkipSeconds(fault, followsSkip)) skip(fault);
    return fault;
  };
  try {
    const result = await retryRead(name, read, faultOf);
    noteRead(location);
    if (fault !== null) failing.delete(sectorOf(location));
    return result;
  } catch (error) {
    if (fault === null || !(error instanceof DiskFaultError)) throw error;
    const isStopped = diskWatcher().isStopped?.() === true;
    // A resume would refuse the smaller data set, so a run goes on without deleted files, as far as `maxBroken` allows.
    if (!isStopped && diskWatcher().isTraining === true && looksDeleted(fault)) {
      hasDeletedFiles = true;
      skip(fault);
    }
    const canSkip = areFewFailing() && !isStopped;
    waitedOutAt = canSkip ? numReads : -1;
    if (canSkip) skip(fault);
    throw error;
  } finally {
    if (failing.size > 0 && failing.get(sectorOf(location)) === Infinity)
      failing.set(sectorOf(location), numReads + WINDOW);
  }
}

/** Tells whether a file or its folder is gone from a folder that still has entries. An unmounted disk leaves none. */
function looksDeleted({ path, isMissing }: DiskFault): boolean {
  if (isMissing !== true) return false;
  for (const folder of [dirname(path), dirname(dirname(path))]) {
    try {
      return readdirSync(systemPath(folder)).length > 0;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') return false;
    }
  }
  return false;
}

function areFewFailing(): boolean {
  for (const [sector, end] of failing) if (end <= numReads) failing.delete(sector);
  return failing.size <= MAX_FAILING;
}

function earlySkipSeconds({ isMissing }: DiskFault, followsSkip: boolean): number {
  if (isMissing === true) return MISSING_WAIT_SECONDS;
  if (diskWatcher().isTraining === true) return TRAINING_WAIT_SECONDS;
  return followsSkip ? Infinity : FEW_WAIT_SECONDS;
}

export function nameOf(location: ImageLocation): string {
  return location.kind === 'plugin' ? `${location.id} of ${location.path}` : location.path;
}

function offsetOf(location: ImageLocation): number {
  if (location.kind === 'zip') return location.headerOffset;
  return 'offset' in location ? location.offset : 0;
}

function keyOf(location: ImageLocation): string {
  return `${offsetOf(location)} ${nameOf(location)}`;
}

/** Several small images of a container may share one sector. */
function sectorOf(location: ImageLocation): string {
  return `${Math.floor(offsetOf(location) / SECTOR_BYTES)} ${nameOf(location)}`;
}
