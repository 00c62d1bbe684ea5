// A worker's end of its channel to the coordinator. It greets the coordinator with `join` until it is admitted, and then
// with `comeBack`. The answers are `welcome` and `welcomeBack`.
import { type ControlBodies, type ControlKind, decodeEnvelope, encodeControl } from '@circlet/protocol';
import { DialingEnd, SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import { decodeJoinToken, type JoinToken } from '@circlet/security';
import { CoordinatorGoneError, CoordinatorUnreachableError, TurnedAwayError } from '../errors.ts';
import { type ControlConnection, controlDialer } from './control-connection.ts';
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

export class ControlChannel {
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

  readonly #joinToken: JoinToken | null;
  readonly #end: DialingEnd<ControlConnection>;
  /** This number grows each time a new coordinator takes the run over. */
  #incarnation = 0;
  #hasEverConnected = false;
  #holdsShard = false;
  #lastMessageMs = 0;

  /** @throws WorkerUsageError if the address is malformed. */
  constructor(address: string, join: ControlBodies['join'], token: JoinToken | null, peerTimeoutMs: number) {
    this.#joinToken = token;
    this.peerTimeoutMs = peerTimeoutMs;
    const { host, dial } = controlDialer(address, {
      token: () => this.admission?.token ?? token,
      peerTimeoutMs: () => this.peerTimeoutMs,
      rejected: (wasAnswered) => {
        // If the token was accepted once, another program has taken the port, so the worker keeps trying.
        if (this.#hasEverConnected) return;
        this.inbox.end(new TurnedAwayError(address, explainRejection(token, wasAnswered), wasAnswered));
      },
      message: (bytes) => this.#onMessage(bytes),
      failed: (error) => this.inbox.end(error as Error),
    });
    this.#end = new DialingEnd(host, {
      dial,
      greet: (connection, localAddress) => {
        this.#hasEverConnected = true;
        if (this.admission === null) connection.send(this.#encode('join', { ...join, address: localAddress }));
        else connection.send(this.#encode('comeBack', { job: this.admission.job, ...this.trainingPosition() }));
      },
      patienceMs: () => this.#patienceMs(),
      gaveUp: (waitedMs) => {
        const seconds = Math.round(waitedMs / 1000);
        if (this.admission !== null)
          this.inbox.end(new CoordinatorGoneError(seconds, address, this.admission.portRange));
        else this.inbox.end(new CoordinatorUnreachableError(address, `nobody answered within ${seconds} s`));
      },
    });
    this.inbox.onAcknowledged((sequence) => this.#end.acknowledge(sequence));
    this.inbox.onWelcomeBack(({ sequence, peerTimeoutMs: runTimeoutMs }) => {
      this.#end.acknowledge(sequence);
      if (this.#resume(runTimeoutMs)) this.onReconnected();
    });
  }

  /** Starts joining. The caller waits for `welcome` in the inbox, and passes it to `admit`. */
  start(timeoutMs: number): void {
    this.#end.awaitAnswer(timeoutMs);
    void this.#end.keepDialing();
  }

  admit({ job, memberToken, coordinatorWaitSeconds, peerTimeoutMs, portRange }: ControlBodies['welcome']): void {
    const token = memberToken === '' ? this.#joinToken : decodeJoinToken(memberToken);
    this.admission = { job, token, waitMs: 1000 * coordinatorWaitSeconds, portRange };
    this.#resume(peerTimeoutMs);
  }

  send<K extends ControlKind>(kind: K, body: ControlBodies[K]): void {
    if (kind === 'available') this.#holdsShard = (body as ControlBodies['available']).shardedHead === true;
    if (RELIABLE_KINDS.includes(kind)) this.#end.sendReliably((sequence) => this.#encode(kind, body, sequence));
    // A request for a checkpoint's file is not queued, because its sender repeats all such requests in order.
    else if (this.#end.stage === 'open' || kind !== 'fileRequest') this.#end.sendOnce(this.#encode(kind, body));
  }

  /** Closes the channel. An open one flushes its messages first. */
  async close(): Promise<void> {
    if (this.#end.stage === 'open') await this.#end.connection?.flush();
    this.abort();
  }

  abort(): void {
    this.#end.end();
  }

  #onMessage(bytes: Buffer): void {
    const { message, head } = decodeEnvelope(bytes);
    // A coordinator that was replaced may still send messages, which are ignored.
    if (head.incarnation < this.#incarnation) return;
    this.#incarnation = head.incarnation;
    this.#lastMessageMs = performance.now();
    this.inbox.receive(message);
  }

  #patienceMs(): number {
    if (this.inbox.ended.aborted) return 0;
    // A killed coordinator closes the connection at once. One that is only out of reach waits for a shard of the head.
    const wasSilent = performance.now() - this.#lastMessageMs >= this.peerTimeoutMs / 2;
    return Math.max(this.#holdsShard && wasSilent ? SHARD_PATIENCE_MS : 0, this.admission?.waitMs ?? 0);
  }

  /**
   * ZeroMQ fixes a connection's heartbeat timeout when it connects, so a new timeout needs a new connection.
   *
   * @param runTimeoutMs - It is 0 if the coordinator has sent none.
   * @returns Whether the channel has opened.
   */
  #resume(runTimeoutMs: number): boolean {
    if (this.#end.stage !== 'returning') return false;
    const formerMs = this.peerTimeoutMs;
    this.peerTimeoutMs = Math.min(runTimeoutMs, MAX_PEER_TIMEOUT_MS) || formerMs;
    if (this.peerTimeoutMs === formerMs) this.#end.resume();
    else this.#end.replaceConnection();
    return this.peerTimeoutMs === formerMs;
  }

  #encode<K extends ControlKind>(kind: K, body: ControlBodies[K], sequence: number = 0): Uint8Array {
    return encodeControl(kind, body, { incarnation: this.#incarnation, sequence });
  }
}
