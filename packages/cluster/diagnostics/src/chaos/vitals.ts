import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { WORKER_PIPES } from '@circlet/common';
import { askInside } from './inside-messages.ts';
import { readUsage, parentOf, slotOf } from './processes.ts';

/** One sample of the resources that a process of a training run holds, to detect leaks in a fault-injection test. */
export interface Vitals {
  /** The process's role, such as `coordinator` or `worker 2`. */
  readonly who: string;
  readonly pid: number;
  /** The number of applied steps at the time of the sample. */
  readonly step: number;
  readonly residentBytes: number;
  /** V8's heap after a full garbage collection. `externalBytes` is the memory of its buffers. */
  readonly heapBytes: number;
  readonly externalBytes: number;
  /** The open file descriptors, without the crash record of each running worker that this process started. */
  readonly descriptors: number;
  readonly sockets: number;
  readonly threads: number;
  /** Node's open handles and requests. */
  readonly resources: number;
  /**
   * How many of the descriptors, sockets and handles are pipes to running workers that this process started. This
   * number grows without a leak when a replacement coordinator restarts workers. Absent means 0.
   */
  readonly workerPipes?: number;
}

/** Samples the coordinator and every live worker. Each reports its heap through a socket in the folder `inside`. */
export async function takeVitals(
  inside: string,
  coordinator: number,
  workers: readonly number[],
  step: number,
): Promise<Vitals[]> {
  const taken = await Promise.all(
    [coordinator, ...workers].map(async (pid): Promise<Vitals | null> => {
      const memory = await askInside(inside, pid, { kind: 'memory' });
      const usage = readUsage(pid);
      if (usage === null || memory?.kind !== 'memory') return null;
      const who = pid === coordinator ? 'coordinator' : `worker ${slotOf(pid)}`;
      const { heapUsed: heapBytes, external: externalBytes, resources } = memory;
      const numChildren = workers.filter((worker) => parentOf(worker) === pid).length;
      const workerPipes = WORKER_PIPES.length * numChildren;
      const descriptors = usage.descriptors - numChildren;
      return { who, pid, step, ...usage, descriptors, heapBytes, externalBytes, resources, workerPipes };
    }),
  );
  return taken.filter((vitals) => vitals !== null);
}

/** Counts the series on a Prometheus page, whose number must not grow without bound. */
export async function countSeries(address: string): Promise<number> {
  try {
    // `fetch` loads so slowly on first use that a fast run would pass the steps at which faults are to be injected.
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      get(address, { agent: false }, resolve).on('error', reject),
    );
    const page = await text(response);
    return page.split('\n').filter((line) => line !== '' && !line.startsWith('#')).length;
  } catch {
    return NaN; // The run has just ended.
  }
}
