// A worker's channel to the coordinator, which outlives any one connection. Important messages get a sequence number,
// and are kept until the coordinator acknowledges them. The channel has four stages:
//
//   joining     The worker has yet to get `welcome`, the answer to its `join`.
//   open        Messages are sent at once.
//   away        The worker is reconnecting. Messages without a sequence number are dropped.
//   returning   The worker has reconnected and sent `comeBack`. Messages queue until the answer, `welcomeBack`.
//
// If messages 7 to 9 are unacknowledged and `welcomeBack` names 7, the channel resends 8 and 9, and is open again.
import { randomBytes } from 'node:crypto';
import { type ControlBodies, type ControlKind, decodeEnvelope, encodeControl } from '@circlet/protocol';
import { outbox, type PendingMessage, RECONNECT_MS, SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import { decodeJoinToken, type JoinToken } from '@circlet/security';
import { CoordinatorGoneError, CoordinatorUnreachableError, TurnedAwayError } from '../errors.ts';
import { type ControlConnection, connectToCoordinator } from './control-connection.ts';
import { controlInbox, type WritableInbox } from './control-inbox.ts';
import { explainRejection } from './join-keys.ts';

/** Twice this still fits ZeroMQ's options and Node's timers. */
const MAX_PEER_TIMEOUT_MS = 2 ** 30 - 1;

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
const NO_SEQUENCE = 0;

export class ReliableChannel {
  readonly inbox: WritableInbox = controlInbox();
  peerTimeoutMs: number;
  /** This is null until `welcome` gives the run's ID, the reconnection token and the timeout for reconnecting. */
  admission: {
    readonly job: string;
    readonly token: JoinToken | null;
    readonly waitMs: number;
    readonly portRange: string | undefined;
  } | null = null;
  // The channel's owner sets these two callbacks.
  trainingPosition = (): Omit<ControlBodies['comeBack'], 'job'> => ({ generation: 0, batches: 0, refused: [] });
  onReconnected = (): void => undefined;

  readonly #address: string;
  readonly #join: ControlBodies['join'];
  readonly #joinToken: JoinToken | null;
  readonly #routingId = randomBytes(15).toString('base64url');

  #stage: 'joining' | 'open' | 'away' | 'returning' = 'joining';
  /** This number grows each time a new coordinator takes the run over. */
  #incarnation = 0;
  readonly #unacknowledged = outbox();
  /** The queue of the stage `returning` has the unacknowledged messages first, and then the new ones. */
  #backlog: PendingMessage[] = [];

  #connection: ControlConnection | null = null;
  #oldConnection: ControlConnection | null = null;
  #hasEverConnected = false;
  #holdsShard = false;
  #lastMessageMs = 0;
  /** This timer ends the channel if the coordinator does not answer in time. */
  #giveUpTimer: NodeJS.Timeout | undefined;
  #reconnectTimer: NodeJS.Timeout | undefined;

  constructor(address: string, join: ControlBodies['join'], token: JoinToken | null, peerTimeoutMs: number) {
    this.#address = address;
    this.#join = join;
    this.#joinToken = token;
    this.peerTimeoutMs = peerTimeoutMs;
    this.inbox.ended.addEventListener('abort', () => this.#stopGiveUpTimer(), { once: true });
    this.inbox.onAcknowledged((sequence) => this.#unacknowledged.acknowledge(sequence));
    this.inbox.onWelcomeBack((body) => this.#onWelcomeBack(body));
  }

  /** Starts joining. The caller waits for `welcome` in the inbox, and passes it to `admit`. */
  start(timeoutMs: number): void {
    this.#connect();
    this.#startGiveUpTimer(timeoutMs);
  }

  admit({ job, memberToken, coordinatorWaitSeconds, peerTimeoutMs, portRange }: ControlBodies['welcome']): void {
    this.#stopGiveUpTimer();
    const token = memberToken === '' ? this.#joinToken : decodeJoinToken(memberToken);
    this.admission = { job, token, waitMs: 1000 * coordinatorWaitSeconds, portRange };
    this.#stage = 'open';
    this.#adoptPeerTimeout(peerTimeoutMs);
  }

  send<K extends ControlKind>(kind: K, body: ControlBodies[K]): void {
    if (kind === 'available') this.#holdsShard = (body as ControlBodies['available']).shardedHead === true;
    const message = RELIABLE_KINDS.includes(kind)
      ? this.#unacknowledged.add((sequence) => this.#encode(kind, body, sequence))
      : { sequence: NO_SEQUENCE, bytes: this.#encode(kind, body) };
    if (this.#stage === 'open') this.#connection?.send(message.bytes);
    // A request for a checkpoint's file is not queued, because its sender repeats all such requests in order.
    else if (this.#stage === 'returning' && kind !== 'fileRequest') this.#backlog.push(message);
  }

  /** Closes the channel. An open one flushes its messages first. */
  async close(): Promise<void> {
    this.#closeOldConnection();
    if (this.#stage !== 'open') return this.abort();
    this.#stopGiveUpTimer();
    clearTimeout(this.#reconnectTimer);
    await this.#connection?.[Symbol.asyncDispose]();
  }

  abort(): void {
    this.#stopGiveUpTimer();
    clearTimeout(this.#reconnectTimer);
    this.#connection?.close();
  }

  #connect(): void {
    const token = this.admission?.token ?? this.#joinToken;
    this.#connection = connectToCoordinator(this.#address, this.#routingId, token, this.peerTimeoutMs, {
      opened: (localAddress) => this.#onOpened(localAddress),
      rejected: (wasAnswered) => {
        // If the token was accepted once, another program has taken the port, so the worker keeps trying.
        if (this.#hasEverConnected) return;
        this.inbox.end(new TurnedAwayError(this.#address, explainRejection(this.#joinToken, wasAnswered), wasAnswered));
      },
      message: (bytes) => this.#onMessage(bytes),
      closed: () => this.#onClosed(),
      failed: (error) => this.inbox.end(error as Error),
    });
  }

  /** The give-up timer keeps running, because a peer may complete the handshake and never answer. */
  #onOpened(address: string): void {
    this.#closeOldConnection();
    this.#hasEverConnected = true;
    if (this.admission === null) {
      this.#connection?.send(this.#encode('join', { ...this.#join, address }));
      return;
    }
    this.#stage = 'returning';
    this.#backlog = [...this.#unacknowledged.pending];
    this.#connection?.send(this.#encode('comeBack', { job: this.admission.job, ...this.trainingPosition() }));
  }

  #onMessage(bytes: Buffer): void {
    const { message, head } = decodeEnvelope(bytes);
    // A coordinator that was replaced may still send messages, which are ignored.
    if (head.incarnation < this.#incarnation) return;
    this.#incarnation = head.incarnation;
    this.#lastMessageMs = performance.now();
    this.inbox.receive(message);
  }

  #onClosed(): void {
    if (this.inbox.ended.aborted) return;
    this.#connection?.close();
    // A killed coordinator closes the connection at once. One that is only out of reach waits for a shard of the head.
    const wasSilent = performance.now() - this.#lastMessageMs >= this.peerTimeoutMs / 2;
    const minWaitMs = this.#holdsShard && wasSilent ? SHARD_PATIENCE_MS : 0;
    // If a connection opens and closes repeatedly, the timeout counts from the first loss.
    if (this.admission !== null && this.#giveUpTimer === undefined)
      this.#startGiveUpTimer(Math.max(minWaitMs, this.admission.waitMs));
    this.#closeOldConnection();
    if (this.admission !== null) this.#stage = 'away';
    if (!this.inbox.ended.aborted) this.#reconnectTimer = setTimeout(() => this.#connect(), RECONNECT_MS);
  }

  #onWelcomeBack({ sequence: lastReceived, peerTimeoutMs }: ControlBodies['welcomeBack']): void {
    if (this.#stage !== 'returning') return;
    this.#stopGiveUpTimer();
    this.#stage = 'open';
    this.#unacknowledged.acknowledge(lastReceived);
    const isReconnecting = this.#adoptPeerTimeout(peerTimeoutMs);
    if (isReconnecting) return;
    for (const { sequence, bytes } of this.#backlog) {
      if (sequence === NO_SEQUENCE || sequence > lastReceived) this.#connection?.send(bytes);
    }
    this.#backlog = [];
    this.onReconnected();
  }

  /**
   * ZeroMQ fixes a connection's heartbeat timeout when it connects, so a new timeout needs a new connection. The old
   * one stays until the new one is open; otherwise the coordinator could declare this worker lost in between.
   *
   * @returns Whether the connection is being replaced.
   */
  #adoptPeerTimeout(runTimeoutMs: number): boolean {
    const wantedMs = Math.min(runTimeoutMs, MAX_PEER_TIMEOUT_MS);
    // A timeout of 0 means that the coordinator has sent none.
    if (wantedMs === 0 || wantedMs === this.peerTimeoutMs) return false;
    this.peerTimeoutMs = wantedMs;
    this.#oldConnection = this.#connection;
    this.#stage = 'away';
    this.#connect();
    return true;
  }

  #closeOldConnection(): void {
    this.#oldConnection?.close();
    this.#oldConnection = null;
  }

  #startGiveUpTimer(timeoutMs: number): void {
    const seconds = Math.round(timeoutMs / 1000);
    const giveUp = (): void => {
      if (this.admission !== null)
        this.inbox.end(new CoordinatorGoneError(seconds, this.#address, this.admission.portRange));
      else this.inbox.end(new CoordinatorUnreachableError(this.#address, `nobody answered within ${seconds} s`));
    };
    if (timeoutMs === 0) giveUp();
    else this.#giveUpTimer = setTimeout(giveUp, timeoutMs);
  }

  #stopGiveUpTimer(): void {
    clearTimeout(this.#giveUpTimer);
    this.#giveUpTimer = undefined;
  }

  #encode<K extends ControlKind>(kind: K, body: ControlBodies[K], sequence = NO_SEQUENCE): Uint8Array {
    return encodeControl(kind, body, { incarnation: this.#incarnation, sequence });
  }
}
