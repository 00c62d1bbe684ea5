import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { recordPhase } from '@circlet/common';
import { type ControlBodies, type ControlKind, decodeEnvelope, encodeControl } from '@circlet/protocol';
import { decodeJoinToken, type JoinToken } from '@circlet/security';
import { CoordinatorGoneError, CoordinatorUnreachableError, TurnedAwayError } from '../errors.ts';
import { type ControlConnection, connectToCoordinator } from './control-connection.ts';
import { type ControlInbox, controlInbox } from './control-inbox.ts';
import { explainRejection } from './join-keys.ts';
import { type PendingMessage, outbox } from './outbox.ts';

/**
 * This worker's link to the coordinator. If the connection drops, the worker keeps training and reconnects to the same
 * coordinator or its successor. Messages that must arrive are kept until they are acknowledged.
 */
export interface ControlLink extends ControlInbox, AsyncDisposable {
  send<K extends ControlKind>(kind: K, body: ControlBodies[K]): void;
  /** How long this worker's sockets wait for a silent peer. The coordinator sets the value. */
  readonly peerTimeoutMs: number;
  /** Sets the step and phase that heartbeats and the crash record report. */
  setPhase(step: number, phase: string): void;
  /** Sets a function whose result, unless it is null, heartbeats report in place of that phase. */
  onPhaseWanted(override: () => string | null): void;
  /** Sends a heartbeat at once, in addition to the periodic ones. */
  sendHeartbeat(): void;
  /** Sets the completed fraction of that phase, from 0 to 1. */
  setProgress(fraction: number): void;
  /** Sets the function that returns how far this worker has trained, for the `comeBack` message on reconnecting. */
  onComeBack(listener: () => Omit<ControlBodies['comeBack'], 'job'>): void;
  /** Sets the listener for a reopened connection. Messages outside `RELIABLE_KINDS` may have been lost. */
  onReconnected(listener: () => void): void;
}

const HEARTBEAT_MS = 1_000;
/** The peer timeout until the coordinator has sent the run's own. */
const PEER_TIMEOUT_MS = 5_000;
/** Twice this still fits ZeroMQ's options and Node's timers. */
const MAX_PEER_TIMEOUT_MS = 2 ** 30 - 1;
/** A busy or suspended coordinator has this long to acknowledge a worker's final message. */
const GOODBYE_MS = 30_000;
/** The worker waits this long before it reconnects. */
const RECONNECT_MS = 100;

/** These messages must arrive exactly once. Others may be lost, because a later message supersedes them. */
const RELIABLE_KINDS: readonly ControlKind[] = [
  'available',
  'ready',
  'suspect',
  'leaving',
  'evaluation',
  'checkpointSaved',
  'checkpointMissed',
  'replicasDiffered',
  'batchRefused',
  'imagesReplaced',
  'settled',
  'failed',
  'finished',
  'note',
];

/**
 * The worker is `joining` until its first `welcome`, and `away` while it is disconnected. After it reconnects, it sends
 * `comeBack` and is `returning`: new messages queue behind the unacknowledged ones. The coordinator answers with
 * `welcomeBack`, which names the last message that arrived, and the link is `open` again.
 */
type Stage = 'joining' | 'open' | 'away' | 'returning';

/**
 * Connects to the coordinator, sends `join` and waits for its `welcome`.
 *
 * @param token - The join token, or null if the coordinator needs none.
 * @param expectedPeerTimeoutMs - The run's peer timeout, if it is known before the coordinator has answered.
 * @param cancel - Ends the wait for the coordinator's answer, which then rejects.
 * @throws CoordinatorUnreachableError if no answer arrives within `patienceMs`; TurnedAwayError; JoinRefusedError;
 * WorkerUsageError
 */
export async function joinCoordinator(
  address: string,
  join: ControlBodies['join'],
  patienceMs: number,
  token: JoinToken | null = null,
  expectedPeerTimeoutMs: number = PEER_TIMEOUT_MS,
  cancel?: AbortSignal,
): Promise<{ link: ControlLink; welcome: ControlBodies['welcome'] }> {
  const id = randomBytes(15).toString('base64url');
  const inbox = controlInbox();
  const { ended } = inbox;
  const unacknowledged = outbox();
  let stage: Stage = 'joining';
  /** This number grows each time a new coordinator takes the run over. */
  let incarnation = 0;
  let peerTimeoutMs = expectedPeerTimeoutMs;
  /** This is null until `welcome` gives the run's ID, the reconnection token and the wait for a lost coordinator. */
  let admission: { readonly job: string; readonly token: JoinToken | null; readonly waitMs: number } | null = null;
  /** These messages are sent in order after `welcomeBack`. One with sequence number 0 needs no acknowledgement. */
  let backlog: PendingMessage[] = [];
  let hasBeenOpen = false;
  let hasSentFinalMessage = false;
  let status = { step: 0, phase: 'joining', shareDone: 0 };
  let trainingPosition = (): Omit<ControlBodies['comeBack'], 'job'> => ({ generation: 0, batches: 0, refused: [] });
  let phaseOverride = (): string | null => null;
  let reconnected = (): void => undefined;
  /** This timer ends the link if the coordinator does not answer in time. */
  let giveUpTimer: NodeJS.Timeout | undefined;
  let reconnectTimer: NodeJS.Timeout | undefined;
  let connection: ControlConnection | null = null;
  let oldConnection: ControlConnection | null = null;

  ended.addEventListener('abort', () => clearTimeout(giveUpTimer), { once: true });
  inbox.onAcknowledged((sequence) => unacknowledged.acknowledge(sequence));
  inbox.onWelcomeBack(({ sequence, peerTimeoutMs: runTimeoutMs }) => {
    if (stage !== 'returning') return;
    clearTimeout(giveUpTimer);
    stage = 'open';
    unacknowledged.acknowledge(sequence);
    const isReconnecting = adoptPeerTimeout(runTimeoutMs);
    if (isReconnecting) return;
    backlog
      .filter((message) => message.sequence === 0 || message.sequence > sequence)
      .forEach(({ bytes }) => connection?.send(bytes));
    backlog = [];
    reconnected();
  });

  const encodeUnsequenced = <K extends ControlKind>(kind: K, body: ControlBodies[K]): Uint8Array =>
    encodeControl(kind, body, { incarnation, sequence: 0 });
  const link: ControlLink = {
    send(kind, body) {
      const isReliable = RELIABLE_KINDS.includes(kind);
      const encode = (sequence: number): Uint8Array => encodeControl(kind, body, { incarnation, sequence });
      const message = isReliable ? unacknowledged.add(encode) : { sequence: 0, bytes: encode(0) };
      if (stage === 'open') connection?.send(message.bytes);
      // A request for a checkpoint's file is not queued, because its sender repeats all such requests in order.
      else if (stage === 'returning' && kind !== 'fileRequest') backlog.push(message);
      hasSentFinalMessage ||= kind === 'failed' || kind === 'finished';
    },
    get peerTimeoutMs() {
      return peerTimeoutMs;
    },
    expect: inbox.expect,
    onMembership: inbox.onMembership,
    onClockAnswer: inbox.onClockAnswer,
    onFlightWanted: inbox.onFlightWanted,
    onTimelineWanted: inbox.onTimelineWanted,
    onFileAnswer: inbox.onFileAnswer,
    onMetricsWanted: inbox.onMetricsWanted,
    onReconnected: (listener) => (reconnected = listener),
    ended,
    get stopRequested() {
      return inbox.stopRequested;
    },
    get checkpointRequested() {
      return inbox.checkpointRequested;
    },
    checkpointGranted: inbox.checkpointGranted,
    setPhase(step, phase) {
      status = { step, phase, shareDone: 0 };
      recordPhase(phase, step);
    },
    onPhaseWanted: (override) => (phaseOverride = override),
    sendHeartbeat() {
      const phase = phaseOverride() ?? status.phase;
      link.send('heartbeat', { ...status, phase, residentBytes: process.memoryUsage.rss() });
    },
    setProgress: (shareDone) => (status = { ...status, shareDone }),
    onComeBack: (listener) => (trainingPosition = listener),
    async [Symbol.asyncDispose]() {
      // The coordinator must read the final message before it sees this process exit, unless it is lost itself.
      if (hasSentFinalMessage) {
        const goodbye = link.expect('goodbye').catch(() => undefined);
        await Promise.race([goodbye, sleep(GOODBYE_MS + (admission?.waitMs ?? 0), undefined, { ref: false })]);
      }
      clearInterval(heartbeatTimer);
      clearTimeout(giveUpTimer);
      clearTimeout(reconnectTimer);
      closeOldConnection();
      if (stage === 'open') await connection?.[Symbol.asyncDispose]();
      else connection?.close();
    },
  };

  /**
   * ZeroMQ fixes a connection's heartbeat timeout when it connects, so a new timeout needs a new connection. The old
   * one stays until the new one is open; otherwise the coordinator could declare this worker lost in between.
   *
   * @returns Whether the connection is being replaced.
   */
  const adoptPeerTimeout = (runTimeoutMs: number): boolean => {
    const wantedMs = Math.min(runTimeoutMs, MAX_PEER_TIMEOUT_MS);
    // A timeout of 0 means that the coordinator has sent none.
    if (wantedMs === 0 || wantedMs === peerTimeoutMs) return false;
    peerTimeoutMs = wantedMs;
    oldConnection = connection;
    // The coordinator is not lost, so the timer is unset. `onClosed` starts it if a connection ends.
    giveUpTimer = undefined;
    stage = 'away';
    connect();
    return true;
  };
  const closeOldConnection = (): void => {
    oldConnection?.close();
    oldConnection = null;
  };

  // These handlers form the retry loop. After `connect`, `onOpened` sends `join` or `comeBack`, and `onClosed`
  // schedules the next `connect`.
  const onOpened = (): void => {
    closeOldConnection();
    hasBeenOpen = true;
    if (admission === null) {
      // The deadline keeps running, because a peer may complete the handshake and never answer.
      connection?.send(encodeUnsequenced('join', join));
      return;
    }
    stage = 'returning';
    backlog = [...unacknowledged.pending];
    connection?.send(encodeUnsequenced('comeBack', { job: admission.job, ...trainingPosition() }));
  };
  const rejected = (wasAnswered: boolean): void => {
    // If the token was accepted once, another program has the port for now, so the worker keeps trying.
    if (!hasBeenOpen) inbox.end(new TurnedAwayError(address, explainRejection(token, wasAnswered)));
  };
  const onClosed = (): void => {
    if (ended.aborted) return;
    connection?.close();
    // If a connection opens and closes repeatedly, the deadline counts from the first loss.
    if (admission !== null && (stage === 'open' || giveUpTimer === undefined)) startGiveUpTimer(admission.waitMs);
    closeOldConnection();
    if (admission !== null) stage = 'away';
    if (!ended.aborted) reconnectTimer = setTimeout(connect, RECONNECT_MS);
  };
  const startGiveUpTimer = (forMs: number): void => {
    clearTimeout(giveUpTimer);
    const seconds = Math.round(forMs / 1000);
    const giveUp = (): void =>
      inbox.end(
        admission !== null
          ? new CoordinatorGoneError(seconds)
          : new CoordinatorUnreachableError(address, `nobody answered within ${seconds} s`),
      );
    if (forMs === 0) giveUp();
    else giveUpTimer = setTimeout(giveUp, forMs);
  };
  const receive = (bytes: Buffer): void => {
    const { message, head } = decodeEnvelope(bytes);
    // A coordinator that was replaced may still send messages, which are ignored.
    if (head.incarnation < incarnation) return;
    incarnation = head.incarnation;
    inbox.receive(message);
  };
  const failed = (error: unknown): void => inbox.end(error as Error);
  const connect = (): void => {
    const handlers = { opened: onOpened, rejected, message: receive, closed: onClosed, failed };
    connection = connectToCoordinator(address, id, admission?.token ?? token, peerTimeoutMs, handlers);
  };

  const heartbeatTimer = setInterval(() => link.sendHeartbeat(), HEARTBEAT_MS);
  try {
    connect();
    startGiveUpTimer(patienceMs);
    const welcome = await link.expect('welcome', cancel);
    clearTimeout(giveUpTimer);
    const { job, memberToken, coordinatorWaitSeconds } = welcome;
    admission = {
      job,
      token: memberToken === '' ? token : decodeJoinToken(memberToken),
      waitMs: 1000 * coordinatorWaitSeconds,
    };
    stage = 'open';
    adoptPeerTimeout(welcome.peerTimeoutMs);
    return { link, welcome };
  } catch (error) {
    clearInterval(heartbeatTimer);
    clearTimeout(giveUpTimer);
    clearTimeout(reconnectTimer);
    (connection as ControlConnection | null)?.close();
    throw error;
  }
}
