import { spawn } from 'node:child_process';
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { CIRCLET_VERSION, EXIT } from '@circlet/common';
import { processInfo } from '@circlet/common/system';
import { makeFolder } from '../../run-folder/run-directory.ts';
import { appendState, readStopFile, TASK_VARIABLE } from './detached-task.ts';
import {
  logName,
  MESSAGE_PREFIX,
  type Order,
  OVER_SSH,
  type Process,
  type RelayMessage,
  type RelayRequest,
  STOP_FILE,
  type TaskStart,
  type TaskState,
} from './messages.ts';

const POLL_MS = 100;
const CHUNK_BYTES = 1 << 20;

/** Serves the launcher at the other end of the standard streams, until the task has ended or the launcher is gone. */
export async function runRelay(): Promise<number> {
  delete process.env[OVER_SSH];
  const lines = createInterface({ input: process.stdin.on('end', () => process.exit(EXIT.OK)) });
  // An open input would keep this process alive, also after an error.
  using _input = { [Symbol.dispose]: () => void process.stdin.destroy() };
  let order: Order | undefined;
  const request = await new Promise<RelayRequest>((resolve) => {
    lines.once('line', (first) => {
      const received = JSON.parse(first) as RelayRequest;
      order = received.order;
      lines.on('line', (line) => (order = JSON.parse(line) as Order));
      resolve(received);
    });
  });
  const { start, folder } = request;
  if (start === undefined) {
    const build = process.env['CIRCLET_BUILD'];
    await send({ kind: 'ready', version: CIRCLET_VERSION, build, folder: writableFolder(folder) });
  } else {
    await relayTask(start, request, () => order);
  }
  return EXIT.OK;
}

function send(message: RelayMessage): Promise<unknown> {
  return new Promise((sent) => process.stdout.write(`\n${MESSAGE_PREFIX}${JSON.stringify(message)}\n`, sent));
}

/** A run with `--run-dir` needs no writable `--runs`. */
function writableFolder(folder: string): string {
  try {
    makeFolder(folder);
    accessSync(folder, constants.W_OK);
    return folder;
  } catch {
    const temporary = join(tmpdir(), `circlet-${basename(folder)}`);
    mkdirSync(temporary, { recursive: true, mode: 0o700 });
    return temporary;
  }
}

async function relayTask(start: TaskStart, request: RelayRequest, orderNow: () => Order | undefined): Promise<void> {
  const { folder, known = {} } = request;
  const rank = start.place.nodeRank;
  const stateFile = join(folder, `.task-${rank}-start-${start.number}`);
  // A reboot may have emptied a temporary folder.
  makeFolder(folder);
  const log = openSync(join(folder, logName(rank)), 'a+');
  let childEnd: TaskState['end'];
  let child: Process | undefined;
  if (known.process === undefined && claim(stateFile)) {
    // An order that has overtaken the start cancels it.
    if (orderNow() !== undefined || readStopFile(folder) !== null) {
      appendState(stateFile, { end: { code: EXIT.PREEMPTED } });
    } else {
      child = startTask(start, stateFile, log, (end) => (childEnd = end));
      appendState(stateFile, { process: child });
    }
  }
  let logOffset = request.logOffset ?? 0;
  // A log that was deleted begins again.
  if (logOffset > fstatSync(log).size) logOffset = 0;
  let obeyed: Order | undefined;
  let state = known;
  let lastSent = '';
  for (;;) {
    await sleep(POLL_MS);
    const task = child ?? readState(stateFile).process ?? state.process;
    const isAlive = child === undefined ? isRunning(task) : childEnd === undefined;
    const order = orderNow();
    if (order !== undefined && order !== obeyed) obey(order, folder, isAlive ? task : undefined);
    obeyed = order;
    // The files are read after the check, so that they are complete if the task has ended.
    const { end: recordedEnd, isStopped, ...recorded } = readState(stateFile);
    logOffset = await sendLog(log, logOffset, isAlive);
    state = {
      ...state,
      ...recorded,
      process: task,
      isStopped: isStopped ?? readStopFile(folder) !== null,
      ...(isAlive ? {} : { end: childEnd ?? recordedEnd ?? { code: null } }),
    };
    if (JSON.stringify(state) !== lastSent) await send({ kind: 'state', state });
    lastSent = JSON.stringify(state);
    if (!isAlive) return closeSync(log);
  }
}

/** Returns whether this relay is the first to receive a start. It counts as the task until it has started that. */
function claim(stateFile: string): boolean {
  try {
    writeFileSync(stateFile, `${JSON.stringify({ process: identify(process.pid) })}\n`, { flag: 'wx' });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}

function startTask(
  { args, variables, place }: TaskStart,
  stateFile: string,
  log: number,
  onExit: (end: TaskState['end']) => void,
): Process {
  const child = spawn(process.execPath, [process.argv[1] as string, ...args], {
    detached: true,
    stdio: ['ignore', log, log],
    env: { ...process.env, ...variables, [TASK_VARIABLE]: JSON.stringify({ place, stateFile }) },
  });
  child.on('exit', (code, signal) => onExit({ code, signal })).unref();
  return identify(child.pid as number);
}

function identify(pid: number): Process {
  return { pid, began: processInfo(pid)?.began };
}

function isRunning(task: Process | undefined): boolean {
  return task?.began !== undefined && processInfo(task.pid)?.began === task.began;
}

function readState(file: string): TaskState {
  // A line without its end is still being written.
  const lines = (existsSync(file) ? readFileSync(file, 'utf8') : '').match(/^\{.*\}\n/gm) ?? [];
  return lines.reduce<TaskState>((state, line) => ({ ...state, ...(JSON.parse(line) as TaskState) }), {});
}

function obey(order: Order, folder: string, task: Process | undefined): void {
  let signal: NodeJS.Signals = 'SIGKILL';
  if ('stop' in order) {
    try {
      return writeFileSync(join(folder, STOP_FILE), order.stop);
    } catch {
      // The disk is full, but the task may still save on another host.
      signal = 'SIGTERM';
    }
  }
  if (task !== undefined && isRunning(task)) process.kill(task.pid, signal);
}

/** Sends the log from an offset on, and returns the new offset. While the task lives, only whole lines are sent. */
async function sendLog(log: number, offset: number, isAlive: boolean): Promise<number> {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  for (let logOffset = offset; ;) {
    const bytes = buffer.subarray(0, readSync(log, buffer, 0, CHUNK_BYTES, logOffset));
    const hasNoMore = !isAlive || bytes.length === CHUNK_BYTES;
    const length = bytes.lastIndexOf('\n') + 1 || (hasNoMore ? bytes.length : 0);
    if (length === 0) return logOffset;
    logOffset += length;
    await send({ kind: 'log', text: bytes.toString('utf8', 0, length), logOffset });
  }
}
