import { existsSync, linkSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { syncFolder, UsageError, writeDurably, writePartial } from '@circlet/common';
import { StateDamagedError, SupersededError } from '../errors.ts';
import { STATE_FILE_NAME } from '../run-folder/file-names.ts';
import type { DurableState } from './durable-state.ts';
import { MAX_COORDINATOR_STATE_BYTES } from './limits.ts';
import { decodeState, encodeState } from './state-format.ts';

/** What a coordinator keeps on the disk for whoever takes its place when it is killed. */
export interface StateFile {
  /** How many coordinators the run has had, this one included. */
  readonly incarnation: number;
  /**
   * @returns whether it is on the disk; when not, that was warned of: training goes on without
   * @throws SupersededError
   */
  write(state: DurableState): boolean;
  /** The run has ended: there is nothing to be taken over. */
  remove(): void;
}

/**
 * The first coordinator's, or that of one which has taken over.
 *
 * @param warn told once when writing begins to fail
 */
export function stateFile(
  folder: string,
  incarnation: number,
  circlet: string,
  warn: (text: string) => void,
): StateFile {
  const path = pathOf(folder, incarnation);
  let isFailing = false;
  let isRemoved = false;
  return {
    incarnation,
    write(state) {
      if (isRemoved) return false;
      // The next one may have had a successor of its own, which removed its file.
      const newest = Math.max(0, ...numbersIn(folder));
      if (newest > incarnation) throw new SupersededError(incarnation, newest);
      try {
        writeDurably(path, encodeState(state, circlet));
        isFailing = false;
        return true;
      } catch (error) {
        // An old state would be worse than none: others have been told what it does not know.
        rmSync(path, { force: true });
        if (!isFailing) {
          warn(
            `cannot write ${path}: ${(error as Error).message}. Training continues, ` +
              'but coordinator failover is impossible until the file can be written. ' +
              "Free some space or check the folder's permissions.",
          );
        }
        isFailing = true;
        return false;
      }
    },
    remove() {
      isRemoved = true;
      numbersIn(folder).forEach((number) => rmSync(pathOf(folder, number), { force: true }));
    },
  };
}

/** What the last coordinator of a run left. @throws UsageError where there is nothing; StateVersionError, StateDamagedError */
export function readState(
  folder: string,
  circlet: string,
): { readonly incarnation: number; readonly state: DurableState } {
  const incarnation = Math.max(0, ...numbersIn(folder));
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
  return { incarnation, state: decodeState(path, readFileSync(path), circlet) };
}

/** Makes this the next coordinator of a run: of several that try, one. @throws UsageError when another was faster */
export function claimIncarnation(folder: string, incarnation: number, state: DurableState, circlet: string): void {
  const path = pathOf(folder, incarnation);
  const partial = writePartial(path, encodeState(state, circlet));
  try {
    // Unlike a rename, this fails when the name is there.
    linkSync(partial, path);
  } catch (cause) {
    const isTaken = (cause as NodeJS.ErrnoException).code === 'EEXIST';
    const why = isTaken ? 'another coordinator has just taken it over' : (cause as Error).message;
    throw new UsageError(`cannot take over the run in ${folder}: ${why}`, { cause });
  } finally {
    rmSync(partial, { force: true });
  }
  syncFolder(dirname(path));
  numbersIn(folder)
    .filter((number) => number < incarnation)
    .forEach((number) => rmSync(pathOf(folder, number), { force: true }));
}

function pathOf(folder: string, incarnation: number): string {
  return join(folder, `coordinator-${incarnation}.state`);
}

function numbersIn(folder: string): number[] {
  if (!existsSync(folder) || !statSync(folder).isDirectory()) return [];
  return readdirSync(folder).flatMap((name) => {
    const [, number] = STATE_FILE_NAME.exec(name) ?? [];
    return number === undefined ? [] : [Number(number)];
  });
}
