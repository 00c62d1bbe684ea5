import type { ChildProcess } from 'node:child_process';
import {
  accessSync,
  closeSync,
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { CIRCLET_VERSION, EXIT, messageOf } from '@circlet/common';
import { spawnNode } from '@circlet/common/internal';
import { processInfo } from '@circlet/common/system';
import { makeFolder } from '@circlet/common/internal/folders';
import { STOP_FILE } from '../../run-folder/file-names.ts';
import { tryParseJson } from '../../run-folder/json-file.ts';
import { readIfPresent } from '../../run-folder/status-file.ts';
import { appendState, readStopFile, TASK_VARIABLE } from './detached-task.ts';
import {
  contactName,
  type JobOpening,
  logName,
  type Order,
  type Process,
  type RelayMessage,
  type TaskStart,
  type TaskState,
} from './messages.ts';
import { recipeSchemes } from './recipe-schemes.ts';

const CHUNK_BYTES = 1 << 20;

/**
 * One host's part of a job, as its relay sees it. A fault of the disk is reported as the end of the task and never ends
 * the relay, because a new relay would need a new login.
 */
export interface HostJob {
  start(start: TaskStart): void;
  obey(order: Order): void;
  /** Sends what is new in the task's log and state. */
  report(): void;
  /** Records that the launcher is in contact, for the coordinator's metrics and for `circlet status`. */
  noteContact(): void;
}

interface ChildTask {
  readonly process: Process;
  end?: TaskState['end'];
}

/** @param sendFacts - It is called with the run's folder just before the end of a coordinator's task is reported. */
export function openHostJob(
  opening: JobOpening,
  send: (message: RelayMessage) => void,
  sendFacts: (runDir: string) => void,
): HostJob {
  const { rank } = opening;
  const folder = opening.number === 0 ? writableFolder(opening.folder) : opening.folder;
  const log = taskLog(join(folder, logName(rank)), opening.logOffset, send);
  let { number, known: state } = opening;
  /** This is set if this relay has started the task, and so learns how it ends. */
  let child: ChildTask | undefined;
  let lastSent = '';
  const stateFile = (): string => join(folder, `.task-${rank}-start-${number}`);
  const isWatching = (): boolean => number > 0 && state.end === undefined;

  const job: HostJob = {
    start(start) {
      [number, state, child] = [start.number, { leader: start.place.leader }, undefined];
      try {
        makeFolder(folder);
        const output = log.open();
        if (!claim(stateFile(), { process: identify(process.pid) })) return;
        const started = spawnTask(start, stateFile(), output);
        const own: ChildTask = { process: identify(started.pid ?? 0) };
        started.on('exit', (code, signal) => (own.end = { code, signal })).unref();
        started.on('error', () => (own.end = { code: EXIT.FAILURE }));
        child = own;
        appendState(stateFile(), { process: own.process });
      } catch (error) {
        state = { ...state, error: `it cannot be started: ${messageOf(error)}`, end: { code: EXIT.FAILURE } };
      }
    },
    obey(order) {
      const isWritten = order.kind === 'stop' && succeeds(() => writeFileSync(join(folder, STOP_FILE), order.reason));
      const task = child?.process ?? state.process;
      if (isWritten || task === undefined || !isRunning(task)) return;
      // If the disk is full, a signal still makes the coordinator save.
      succeeds(() => process.kill(task.pid, order.kind === 'stop' ? 'SIGTERM' : 'SIGKILL'));
    },
    report() {
      if (isWatching()) {
        const task = child?.process ?? readState(stateFile()).process ?? state.process;
        const isAlive = child === undefined ? isRunning(task) : child.end === undefined;
        // The files are read after the check, so that they are complete if the task has ended.
        const { end: recordedEnd, ...recorded } = readState(stateFile());
        log.send(isAlive);
        state = { ...state, ...recorded, process: task };
        if (!isAlive) state = { ...state, end: child?.end ?? recordedEnd ?? { code: null } };
        if (!isAlive && state.runDir !== undefined) sendFacts(state.runDir);
      }
      const stopReason = readStopFile(folder);
      if (stopReason !== null) state = { ...state, stopReason };
      const message = { kind: 'state', number, state } as const;
      if (JSON.stringify(message) !== lastSent) send(message);
      lastSent = JSON.stringify(message);
    },
    noteContact() {
      const file = join(folder, contactName(rank));
      if (succeeds(() => utimesSync(file, new Date(), new Date()))) return;
      // The folder was deleted, or the host has come back without it.
      if (isWatching()) state = { ...state, isIncomplete: true };
      succeeds(() => {
        makeFolder(folder);
        return writeFileSync(file, '');
      });
    },
  };

  job.noteContact();
  if (isWatching()) {
    // The start may still be on its way through a connection that the launcher has given up. Claiming it cancels it.
    const cancelled = { error: 'its start has not arrived', end: { code: EXIT.PREEMPTED } };
    if (state.process === undefined) succeeds(() => claim(stateFile(), cancelled));
    succeeds(() => log.open());
  }
  job.report();
  const schemes = opening.recipeFlags === undefined ? [] : recipeSchemes(opening.recipeFlags);
  send({
    kind: 'opened',
    version: CIRCLET_VERSION,
    build: process.env['CIRCLET_BUILD'],
    folder,
    hostname: hostname(),
    schemes,
  });
  return job;
}

/** A run with `--run-dir` needs no writable `--runs`. */
function writableFolder(folder: string): string {
  if (
    succeeds(() => {
      makeFolder(folder);
      return accessSync(folder, constants.W_OK);
    })
  )
    return folder;
  const temporary = join(tmpdir(), `circlet-${basename(folder)}`);
  mkdirSync(temporary, { recursive: true, mode: 0o700 });
  return temporary;
}

function succeeds(action: () => unknown): boolean {
  try {
    action();
    return true;
  } catch {
    return false;
  }
}

/** Creates the state file of a start, and returns false if another relay has been first. */
function claim(stateFile: string, state: TaskState): boolean {
  try {
    writeFileSync(stateFile, `${JSON.stringify(state)}\n`, { flag: 'wx' });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

function spawnTask({ args, variables, place }: TaskStart, stateFile: string, log: number): ChildProcess {
  return spawnNode([process.argv[1] as string, ...args], {
    // The path is looked up again, in case a disk has been mounted over it since this relay started.
    cwd: process.cwd(),
    detached: true,
    stdio: ['ignore', log, log],
    env: { ...process.env, ...variables, [TASK_VARIABLE]: JSON.stringify({ place, stateFile }) },
  });
}

function identify(pid: number): Process {
  return { pid, began: processInfo(pid)?.began };
}

function isRunning(task: Process | undefined): boolean {
  return task?.began !== undefined && processInfo(task.pid)?.began === task.began;
}

/** A line that is still being written, or that a power failure has cut, is skipped. */
function readState(file: string): TaskState {
  const lines = (readIfPresent(file) ?? '').split('\n');
  return Object.assign({}, ...lines.map(tryParseJson)) as TaskState;
}

interface TaskLog {
  /** Opens the file anew, and returns its descriptor. */
  open(): number;
  /** Sends what has been added. While the task lives, only whole lines are sent. */
  send(isAlive: boolean): void;
}

function taskLog(file: string, firstOffset: number, send: (message: RelayMessage) => void): TaskLog {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  let [descriptor, logOffset]: [number | undefined, number] = [undefined, firstOffset];
  const sendFrom = (log: number, isAlive: boolean): void => {
    // A log that was deleted or emptied begins again.
    if (logOffset > fstatSync(log).size) logOffset = 0;
    for (;;) {
      const bytes = buffer.subarray(0, readSync(log, buffer, 0, CHUNK_BYTES, logOffset));
      const hasNoMore = !isAlive || bytes.length === CHUNK_BYTES;
      const length = bytes.lastIndexOf('\n') + 1 || (hasNoMore ? bytes.length : 0);
      if (length === 0) return;
      logOffset += length;
      send({ kind: 'log', text: bytes.toString('utf8', 0, length), logOffset });
    }
  };
  return {
    open() {
      const opened = openSync(file, 'a+');
      if (descriptor !== undefined) closeSync(descriptor);
      descriptor = opened;
      sendFrom(opened, true);
      return opened;
    },
    send: (isAlive) => void succeeds(() => descriptor !== undefined && sendFrom(descriptor, isAlive)),
  };
}
