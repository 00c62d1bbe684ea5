import type { ControlKind, ControlMessage } from '@circlet/protocol';
import type { ControlLink } from '@circlet/worker/simulation';
import type { Connection, ConnectionEnds } from './connection.ts';
import type { SimulatedProcess } from './process.ts';
import { INERT, type WorkerCode } from './worker-code.ts';

/** Real heartbeats come every second. A longer interval saves events, and only a silence of 30 s has an effect. */
const HEARTBEAT_MS = 5_000;
const GOODBYE_MS = 30_000;
/** These messages are only for the dashboard and the diagnosis of hangs. */
const UNSENT: readonly ControlKind[] = ['retrievals', 'totals', 'flightRecord'];

/**
 * Returns the worker's end of a simulated control connection, with the real inbox.
 *
 * @param distort - Changes each message in both directions, to plant a bug.
 */
export function simulatedLink(
  process: SimulatedProcess,
  { controlInbox, LeftBehindError }: WorkerCode,
  connect: (ends: Pick<ConnectionEnds, 'heard' | 'disconnected'>) => Connection,
  distort: (message: ControlMessage) => ControlMessage,
): ControlLink {
  const inbox = controlInbox();
  let isClosed = false;
  let hasSentFinalMessage = false;
  const connection = connect({
    heard: (message) => inbox.receive(distort(message)),
    disconnected: () => inbox.end(new LeftBehindError('the connection to the coordinator was lost')),
  });
  const send: ControlLink['send'] = (kind, body) => {
    if (!UNSENT.includes(kind)) connection.up(distort({ kind, body } as ControlMessage));
    hasSentFinalMessage ||= kind === 'failed' || kind === 'finished';
  };
  const beat = (): void => {
    if (isClosed || inbox.ended.aborted) return;
    send('heartbeat', { step: 0, phase: '' } as never);
    process.after(HEARTBEAT_MS, beat);
  };
  process.after(HEARTBEAT_MS, beat);
  const own: Omit<ControlLink, keyof typeof inbox> = {
    send,
    peerTimeoutMs: 0,
    setPhase: INERT,
    onPhaseWanted: INERT,
    setWait: INERT,
    sendHeartbeat: INERT,
    setProgress: INERT,
    onComeBack: INERT,
    onReconnected: INERT,
    async [Symbol.asyncDispose]() {
      // The real link also closes only when the coordinator has acknowledged the final message.
      if (hasSentFinalMessage)
        await Promise.race([inbox.expect('goodbye').catch(() => undefined), process.sleep(GOODBYE_MS)]);
      isClosed = true;
      connection.close();
    },
  };
  return Object.assign(inbox, own);
}
