import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { UsageError, writeWhole } from '@circlet/common';
import { rm, rmSync, withRoom, writeRemedy } from '@circlet/common/internal/files';
import { flushPath, renameSync, syncFolder } from '@circlet/common/system';
import { StateDamagedError, SupersededError } from '../../errors.ts';
import { STATE_FILE_NAME } from '../run-folder/file-names.ts';
import type { DurableState } from './durable-state.ts';
import { MAX_COORDINATOR_STATE_BYTES } from './limits.ts';
import { decodeState, encodeState } from './state-format.ts';

/**
 * The file in which a coordinator saves its state, so that another can take over if it is killed. Each coordinator of a
 * run has its own, named by its number.
 */
export interface StateFile {
  readonly path: string;
  /** Saves the state, or warns and returns false: training then continues without failover. @throws SupersededError */
  write(state: DurableState): Promise<boolean>;
  /** Removes the state files of a run that has ended. */
  remove(): void;
}

/** Returns the state file of the coordinator with this number. `warn` is called once when writing starts to fail. */
export function stateFile(
  folder: string,
  incarnation: number,
  circletVersion: string,
  warn: (text: string) => void,
): StateFile {
  const path = pathOf(folder, incarnation);
  let isFailing = false;
  let isRemoved = false;
  return {
    path,
    async write(state) {
      if (isRemoved) return false;
      try {
        // Any higher number counts, because the next coordinator's file may have been removed by its own successor.
        const newest = Math.max(0, ...incarnationsOf(await readdir(folder)));
        if (newest > incarnation) throw new SupersededError(`coordinator ${newest}`);
        await withRoom(path, () => writeWhole(path, encodeState(state, circletVersion)), 'catches up');
        if (isRemoved) throw new Error('the run has ended meanwhile');
        await flushPath(folder);
        isFailing = false;
        return true;
      } catch (error) {
        if (error instanceof SupersededError) throw error;
        // A stale state would be worse than none, because workers have been sent messages that it lacks. A disk that is
        // away must not end the run, and the next write tries again.
        await rm(path, { force: true }).catch(() => undefined);
        if (!isFailing && !isRemoved) {
          warn(
            `cannot write ${path}: ${(error as Error).message}. Training continues, ` +
              `but coordinator failover is impossible until the file can be written; ${writeRemedy(error)}.`,
          );
        }
        isFailing = true;
        return false;
      }
    },
    remove() {
      isRemoved = true;
      incarnationsIn(folder).forEach((number) => rmSync(pathOf(folder, number), { force: true }));
    },
  };
}

export function hasState(folder: string): boolean {
  return incarnationsIn(folder).length > 0;
}

/** Reads the last coordinator's state. @throws UsageError if there is none; StateVersionError, StateDamagedError */
export function readState(folder: string, circletVersion: string): { incarnation: number; state: DurableState } {
  const incarnation = Math.max(0, ...incarnationsIn(folder));
  if (incarnation === 0) {
    throw new UsageError(
      `there is nothing to take over in ${folder}. Name the folder of a run whose coordinator was killed. ` +
        'To continue a run that has ended, use --resume.',
    );
  }
  const path = pathOf(folder, incarnation);
  const { size } = statSync(path);
  if (size > MAX_COORDINATOR_STATE_BYTES) {
    throw new StateDamagedError(path, `expected at most ${MAX_COORDINATOR_STATE_BYTES} bytes, got ${size}`);
  }
  return { incarnation, state: decodeState(path, readFileSync(path), circletVersion) };
}

/** Atomically makes this process the run's next coordinator. @throws UsageError when another was faster */
export function claimIncarnation(folder: string, incarnation: number): void {
  try {
    // Only one process can rename the predecessor's file.
    renameSync(pathOf(folder, incarnation - 1), pathOf(folder, incarnation));
  } catch (cause) {
    const isTaken = (cause as NodeJS.ErrnoException).code === 'ENOENT';
    const why = isTaken ? 'another coordinator has just taken it over' : (cause as Error).message;
    throw new UsageError(`cannot take over the run in ${folder}: ${why}`, { cause });
  }
  syncFolder(folder);
}

function pathOf(folder: string, incarnation: number): string {
  return join(folder, `coordinator-${incarnation}.state`);
}

function incarnationsIn(folder: string): number[] {
  return existsSync(folder) && statSync(folder).isDirectory() ? incarnationsOf(readdirSync(folder)) : [];
}

function incarnationsOf(names: readonly string[]): number[] {
  return names.flatMap((name) => {
    const [, number] = STATE_FILE_NAME.exec(name) ?? [];
    return number === undefined ? [] : [Number(number)];
  });
}
