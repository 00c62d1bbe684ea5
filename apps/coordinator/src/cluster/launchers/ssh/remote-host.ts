import { setTimeout as sleep } from 'node:timers/promises';
import { CIRCLET_VERSION, EXIT, UsageError } from '@circlet/common';
import type { Reporter } from '../../output/reporter.ts';
import { connect, type Connection } from './connection.ts';
import type { HostReady, Order, RelayMessage, TaskStart, TaskState } from './messages.ts';

const RECONNECT_MS = 2_000;

/** The launcher's view of one host, and of the task that it has last started there. */
export interface RemoteHost {
  /** The name that ssh is given. */
  readonly target: string;
  /** The last that was heard of the task. Only the host itself can say that the task has ended. */
  readonly state: TaskState;
  readonly isConnected: boolean;
  /** Starts a task as soon as the host answers, and follows it through any number of connections. */
  start(task: Omit<TaskStart, 'number'>): void;
  /** Passes an order to the task as soon as the host answers. */
  order(order: Order): void;
  /** Disconnects, and leaves the task as it is. */
  close(): void;
}

type Log = Pick<Reporter, 'note' | 'warn'>;

/** Checks a host before any task starts, because the others would wait for it. @throws UsageError */
export async function prepareHost(target: string, folder: string, log: Log, stop: AbortSignal): Promise<HostReady> {
  let ready: HostReady | undefined;
  const connection = connect(
    target,
    { folder },
    {
      onMessage: (message) => void (message.kind === 'ready' && (ready = message)),
      onErrorLine: (line) => void (line.startsWith('Building Circlet') && log.note(`${target}: ${line}`)),
    },
  );
  stop.addEventListener('abort', () => connection.close());
  const { code, errors } = await connection.closed;
  if (ready?.version === CIRCLET_VERSION) return ready;
  if (ready !== undefined || code === EXIT.OK) {
    throw new UsageError(
      `${target} has ${ready === undefined ? 'an earlier release' : `Circlet ${ready.version}`}, and this host has Circlet ${CIRCLET_VERSION}. Install the same release on all hosts.`,
    );
  }
  throw new UsageError(
    `Circlet cannot be started on ${target}: ${errors.join('\n')}\nThe host needs an ssh login without a prompt, the folder ${process.cwd()}, and Node and Circlet at the same paths as here.`,
  );
}

/** @param onLog - Receives the tasks' log in whole lines, each of them once. */
export function remoteHost(
  target: string,
  { folder, build }: HostReady,
  log: Log,
  onLog: (text: string) => void,
): RemoteHost {
  let [numStarts, logOffset] = [0, 0];
  let state: TaskState = {};
  let order: Order | undefined;
  let connection: Connection | undefined;
  let [isConnected, isLost, isClosed] = [false, false, false];
  const onMessage = (message: RelayMessage): void => {
    if (isLost) log.note(`The ssh connection to ${target} is back.`);
    [isConnected, isLost] = [true, false];
    if (message.kind === 'state') state = message.state;
    if (message.kind !== 'log') return;
    logOffset = message.logOffset;
    onLog(message.text);
  };
  const follow = async (start: TaskStart): Promise<void> => {
    while (!isClosed) {
      connection = connect(target, { folder, start, logOffset, order, known: state }, { build, onMessage });
      const { errors } = await connection.closed;
      if (isClosed || state.end !== undefined || start.number !== numStarts) return;
      isConnected = false;
      const why = errors.findLast((line) => /^\S/.test(line))?.replace(/\.?\s*$/, '');
      if (!isLost) {
        log.warn(
          `The ssh connection to ${target} is lost${why === undefined ? '' : ` (${why})`}. Its task may still run, so the launcher only reconnects.`,
        );
      }
      isLost = true;
      await sleep(RECONNECT_MS);
    }
  };
  return {
    target,
    get state() {
      return state;
    },
    get isConnected() {
      return isConnected;
    },
    start(task) {
      [state, order] = [{ leader: task.place.leader }, undefined];
      void follow({ ...task, number: ++numStarts });
    },
    order(next) {
      order = next;
      connection?.send(next);
    },
    close() {
      isClosed = true;
      connection?.close();
    },
  };
}
