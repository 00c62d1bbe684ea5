import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import { controlInbox, type WritableInbox, LeftBehindError } from '@circlet/worker/simulation';
import type { Connection, ConnectionEnds } from './connection.ts';
import type { SimulatedProcess } from './process.ts';

/** The worker's end of a simulated control connection, with the real inbox. */
export interface SimulatedLink {
  readonly inbox: WritableInbox;
  readonly stopRequested: boolean;
  send<K extends keyof ControlBodies>(kind: K, body: ControlBodies[K]): void;
  /** Closes the link after the coordinator has acknowledged the final message, as the real link does. */
  close(): Promise<void>;
}

/** Real heartbeats come every second. A longer interval saves events, and only a silence of 30 s has an effect. */
const HEARTBEAT_MS = 5_000;
const GOODBYE_MS = 30_000;

export function simulatedLink(
  process: SimulatedProcess,
  connect: (ends: Pick<ConnectionEnds, 'heard' | 'disconnected'>) => Connection,
): SimulatedLink {
  const inbox = controlInbox();
  let isClosed = false;
  let hasSentFinalMessage = false;
  const connection = connect({
    heard: (message) => inbox.receive(message),
    disconnected: () => inbox.end(new LeftBehindError('the connection to the coordinator was lost')),
  });
  const send = (kind: string, body: unknown): void => {
    connection.up({ kind, body } as unknown as ControlMessage);
    hasSentFinalMessage ||= kind === 'failed' || kind === 'finished';
  };
  const beat = (): void => {
    if (isClosed || inbox.ended.aborted) return;
    send('heartbeat', { step: 0, phase: '' });
    process.after(HEARTBEAT_MS, beat);
  };
  process.after(HEARTBEAT_MS, beat);
  return {
    inbox,
    get stopRequested() {
      return inbox.stopRequested;
    },
    send,
    async close() {
      if (hasSentFinalMessage) {
        await Promise.race([inbox.expect('goodbye').catch(() => undefined), process.sleep(GOODBYE_MS)]);
      }
      isClosed = true;
      connection.close();
    },
  };
}
