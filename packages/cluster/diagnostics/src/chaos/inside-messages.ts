import { connect } from 'node:net';
import { join } from 'node:path';

/**
 * `circlet chaos` preloads an agent into each process of the training run that it injects faults into. This environment
 * variable names the folder in which each agent listens on a socket named by its PID.
 */
export const INSIDE_FOLDER = 'CIRCLET_CHAOS_FOLDER';

export type InsideRequest =
  | { readonly kind: 'memory' }
  /** Corrupts a message to another rank, or drops a connection. The random number `draw` picks the bit or the link. */
  | { readonly kind: 'corrupt' | 'drop'; readonly draw: number };

export type InsideAnswer =
  /** The memory in bytes after a full garbage collection, and the number of Node's open handles and requests. */
  | { readonly kind: 'memory'; readonly heapUsed: number; readonly external: number; readonly resources: number }
  | { readonly kind: 'done'; readonly what: string }
  | { readonly kind: 'failed'; readonly reason: string };

const PATIENCE_MS = 20_000;

/** Sends a request to the agent in a process (`inside.ts`). Returns null if it has exited or times out. */
export function askInside(folder: string, pid: number, request: InsideRequest): Promise<InsideAnswer | null> {
  return new Promise((resolve) => {
    let text = '';
    const socket = connect(join(folder, String(pid)));
    socket.setTimeout(PATIENCE_MS, () => socket.destroy());
    socket.on('error', () => undefined);
    socket.on('connect', () => socket.write(JSON.stringify(request)));
    socket.setEncoding('utf8').on('data', (part: string) => (text += part));
    socket.on('close', () => resolve(text === '' ? null : (JSON.parse(text) as InsideAnswer)));
  });
}
