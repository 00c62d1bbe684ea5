import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { WORKER_PIPES } from '@circlet/common';
import { askInside } from './inside-messages.ts';
import { lookAt, parentOf, slotOf } from './processes.ts';

/** What one process of a run holds at one moment. */
export interface Vitals {
  /** `coordinator` or `worker 2`, by slot. */
  readonly who: string;
  readonly pid: number;
  /** Applied by then. */
  readonly step: number;
  readonly residentBytes: number;
  /** V8's, and what hangs on it outside, after a full collection. */
  readonly heapBytes: number;
  readonly externalBytes: number;
  readonly descriptors: number;
  readonly sockets: number;
  readonly threads: number;
  /** Node's open handles and requests. */
  readonly resources: number;
  /**
   * How many of the descriptors, sockets and handles are pipes to running workers that this process started. A coordinator that has
   * taken over has none at first and gains some with each worker that it restarts. Absent means 0.
   */
  readonly workerPipes?: number;
}

/** Of all that are there. */
export async function takeVitals(
  inside: string,
  coordinator: number,
  workers: readonly number[],
  step: number,
): Promise<Vitals[]> {
  const taken = await Promise.all(
    [coordinator, ...workers].map(async (pid): Promise<Vitals | null> => {
      const memory = await askInside(inside, pid, { kind: 'memory' });
      const look = lookAt(pid);
      if (look === null || memory?.kind !== 'memory') return null;
      const who = pid === coordinator ? 'coordinator' : `worker ${slotOf(pid)}`;
      const { heapUsed: heapBytes, external: externalBytes, resources } = memory;
      const workerPipes = WORKER_PIPES.length * workers.filter((worker) => parentOf(worker) === pid).length;
      return { who, pid, step, ...look, heapBytes, externalBytes, resources, workerPipes };
    }),
  );
  return taken.filter((vitals) => vitals !== null);
}

/** Of a metrics page: lines that are no comment. Each is a name with labels, which must not become more and more. */
export async function countSeries(address: string): Promise<number> {
  try {
    // Not by fetch, which is loaded when it is first called: a run of small steps would be past its first faults by then.
    const page = await text(
      await new Promise<IncomingMessage>((resolve, reject) =>
        get(address, { agent: false }, resolve).on('error', reject),
      ),
    );
    return page.split('\n').filter((line) => line !== '' && !line.startsWith('#')).length;
  } catch {
    return NaN; // The run has just ended.
  }
}
