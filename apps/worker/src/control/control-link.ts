import { setTimeout as sleep } from 'node:timers/promises';
import { recordPhase } from '@circlet/common';
import type { ControlBodies, ControlKind } from '@circlet/protocol';
import type { JoinToken } from '@circlet/security';
import { ControlChannel } from './control-channel.ts';
import type { ControlInbox } from './control-inbox.ts';
import { cpuMeter } from './cpu-meter.ts';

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
  /** Names what this worker waits for, such as the disk. Heartbeats report that as its phase, until it is null again. */
  setWait(phase: string | null): void;
  /** Sends a heartbeat at once, in addition to the periodic ones. */
  sendHeartbeat(): void;
  /** Sets the completed fraction of that phase, from 0 to 1. */
  setProgress(fraction: number): void;
  /** Sets the function that returns how far this worker has trained, for the `comeBack` message on reconnecting. */
  onComeBack(listener: () => Omit<ControlBodies['comeBack'], 'job'>): void;
  /** Sets the listener for a reopened connection. Messages that need no acknowledgement may have been lost. */
  onReconnected(listener: () => void): void;
}

const HEARTBEAT_MS = 1_000;
/** The peer timeout until the coordinator has sent the run's own. */
const PEER_TIMEOUT_MS = 5_000;
/** A busy or suspended coordinator has this long to acknowledge a worker's final message. */
const GOODBYE_MS = 30_000;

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
  const channel = new ControlChannel(address, join, token, expectedPeerTimeoutMs);
  const { link, heartbeatTimer } = startLink(channel);
  try {
    channel.start(patienceMs);
    const welcome = await link.expect('welcome', cancel);
    channel.admit(welcome);
    return { link, welcome };
  } catch (error) {
    clearInterval(heartbeatTimer);
    channel.abort();
    throw error;
  }
}

/** Adds heartbeats and a graceful shutdown to the channel, which does the reconnecting and resending. */
function startLink(channel: ControlChannel): { link: ControlLink; heartbeatTimer: NodeJS.Timeout } {
  const { inbox } = channel;
  let hasSentFinalMessage = false;
  let status = { step: 0, phase: 'joining', shareDone: 0 };
  const cpuSeconds = cpuMeter();
  let phaseOverride = (): string | null => null;
  let wait: string | null = null;
  const own: Omit<ControlLink, keyof ControlInbox> = {
    send(kind, body) {
      channel.send(kind, body);
      hasSentFinalMessage ||= kind === 'failed' || kind === 'finished';
    },
    get peerTimeoutMs() {
      return channel.peerTimeoutMs;
    },
    onReconnected: (listener) => (channel.onReconnected = listener),
    setPhase(step, phase) {
      status = { step, phase, shareDone: 0 };
      recordPhase(phase, step);
    },
    onPhaseWanted: (override) => (phaseOverride = override),
    setWait: (phase) => (wait = phase),
    sendHeartbeat() {
      const phase = phaseOverride() ?? wait ?? status.phase;
      const usage = { residentBytes: process.memoryUsage.rss(), cpuSeconds: cpuSeconds(status.step, phase) };
      link.send('heartbeat', { ...status, phase, ...usage });
    },
    setProgress: (shareDone) => (status = { ...status, shareDone }),
    onComeBack: (listener) => (channel.trainingPosition = listener),
    async [Symbol.asyncDispose]() {
      // The coordinator must read the final message before it sees this process exit, unless it is lost itself.
      if (hasSentFinalMessage) {
        const goodbye = link.expect('goodbye').catch(() => undefined);
        await Promise.race([goodbye, sleep(GOODBYE_MS + (channel.admission?.waitMs ?? 0), undefined, { ref: false })]);
      }
      clearInterval(heartbeatTimer);
      await channel.close();
    },
  };
  const link = Object.setPrototypeOf(own, inbox) as ControlLink;
  const heartbeatTimer = setInterval(() => link.sendHeartbeat(), HEARTBEAT_MS);
  return { link, heartbeatTimer };
}
