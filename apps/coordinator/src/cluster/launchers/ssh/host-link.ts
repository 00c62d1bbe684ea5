import { CIRCLET_VERSION, EXIT, UsageError } from '@circlet/common';
import { NodeFaultError } from '../../../errors.ts';
import type { RunFacts } from '../../status/run-facts.ts';
import { connect, type Connection, type Disconnection, ownInstallation } from './connection.ts';
import type { HostReady, JobOpening, RelayMessage, RelayRequest, TaskState } from './messages.ts';

/**
 * A connection counts as dead after this many pings without an answer. ssh's own keep-alive does not work behind
 * `ControlMaster`. Pings are counted instead of timed, so a launcher that wakes from sleep keeps its connections.
 */
const MAX_UNANSWERED_PINGS = 15;
/** A login has more time, because ssh's own timeout for connecting is 30 s. */
const MAX_PINGS_DURING_LOGIN = 30;
export const PING_MS = 2_000;

export interface HostLinkHandlers {
  connected(): void;
  disconnected(why: Disconnection): void;
  /** Reports that the first connection has failed, so that the job cannot begin. */
  unusable(error: Error): void;
  reported(number: number, state: TaskState): void;
  facts(facts: RunFacts | null): void;
  /** Receives the tasks' log in whole lines, each of them once. */
  log(text: string): void;
  note(text: string): void;
}

/** The launcher's way to one host, through any number of successive connections. */
export interface HostLink {
  /** What the host has answered to the first connection. */
  readonly ready: HostReady | undefined;
  connect(task: Pick<JobOpening, 'number' | 'known'>): void;
  /** Sends a request, which is lost if the connection is. */
  send(request: RelayRequest): void;
  /** It must be called every {@link PING_MS}. With `runDir`, the host answers with the facts of that run. */
  ping(runDir: string | undefined): void;
  /** Disconnects for good, and leaves the task as it is. */
  close(): void;
}

export function hostLink(
  target: string,
  job: Pick<JobOpening, 'rank' | 'folder' | 'recipeFlags'>,
  handlers: HostLinkHandlers,
): HostLink {
  let ready: HostReady | undefined;
  let connection: Connection | undefined;
  let [logOffset, numUnanswered] = [0, 0];
  let [isOpen, isSilent, avoidsMaster, isClosed] = [false, false, false, false];

  const onMessage = (message: RelayMessage): void => {
    numUnanswered = 0;
    if (isClosed) return;
    if (message.kind === 'state') handlers.reported(message.number, message.state);
    if (message.kind === 'facts' && message.error === undefined) handlers.facts(message.facts);
    if (message.kind === 'log') {
      logOffset = message.logOffset;
      handlers.log(message.text);
    }
    if (message.kind !== 'opened') return;
    if (ready === undefined && message.version !== CIRCLET_VERSION) {
      return handlers.unusable(otherReleaseError(target, `Circlet ${message.version}`));
    }
    ready ??= message;
    [isOpen, avoidsMaster] = [true, false];
    handlers.connected();
  };
  const onClosed = (why: Disconnection): void => {
    connection = undefined;
    if (isClosed) return;
    if (ready === undefined) return handlers.unusable(firstConnectionError(target, why));
    // A shared connection to a host that has died hangs for many minutes, also after the host is back. But some users
    // can log in only through one, so after a silence the launcher tries both ways in turn.
    avoidsMaster = isSilent && !avoidsMaster;
    handlers.disconnected(isSilent ? { cause: 'lost', code: null, text: 'the host does not answer' } : why);
  };
  return {
    get ready() {
      return ready;
    },
    connect(task) {
      [isOpen, isSilent, numUnanswered] = [false, false, 0];
      const onErrorLine = (line: string): void => void (line.startsWith('Building Circlet') && handlers.note(line));
      const installation = { ...ownInstallation(), build: ready?.build };
      connection = connect(target, installation, { avoidsMaster, onMessage, onErrorLine });
      connection.send({ kind: 'open', ...job, folder: ready?.folder ?? job.folder, logOffset, ...task });
      void connection.closed.then(onClosed);
    },
    send: (request) => connection?.send(request),
    ping(runDir) {
      // The first connection may wait for a build, which takes minutes.
      if (connection === undefined || ready === undefined) return;
      if (isOpen) connection.send({ kind: 'ping', runDir });
      isSilent = ++numUnanswered > (isOpen ? MAX_UNANSWERED_PINGS : MAX_PINGS_DURING_LOGIN);
      if (isSilent) connection.close();
    },
    close() {
      isClosed = true;
      connection?.close();
    },
  };
}

function firstConnectionError(target: string, { cause, code, text }: Disconnection): Error {
  if (code === EXIT.OK) return otherReleaseError(target, 'an earlier release');
  // A host that ssh cannot reach or log in to may only be starting.
  return new (cause === 'remote' ? UsageError : NodeFaultError)(
    `Circlet cannot be started on ${target}: ${text}\nThe host needs an ssh login without a prompt, the folder ${process.cwd()}, and Node and Circlet at the same paths as here.`,
  );
}

function otherReleaseError(target: string, found: string): UsageError {
  return new UsageError(
    `${target} has ${found}, and this host has Circlet ${CIRCLET_VERSION}. Install the same release on all hosts.`,
  );
}
