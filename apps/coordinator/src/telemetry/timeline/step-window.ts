import { deserialize, serialize } from 'node:v8';
import type { ControlBodies } from '@circlet/protocol';

type Trace = ControlBodies['trace'];

/** The last steps of each worker. */
export interface StepWindow {
  add(worker: string, trace: Trace): void;
  of(worker: string): readonly Trace[];
}

/** @param numSteps those before the last so many are forgotten, so that a long run needs no more memory than a short one */
export function stepWindow(numSteps: number): StepWindow {
  // As bytes: a hundred spans for each step of each worker are objects enough to make the collector's pauses felt.
  const workers = new Map<string, { readonly step: number; readonly bytes: Buffer }[]>();
  return {
    add(worker, trace) {
      const kept = (workers.get(worker) ?? []).filter(({ step }) => step > trace.step - numSteps);
      workers.set(worker, [...kept, { step: trace.step, bytes: serialize(trace) }]);
    },
    of: (worker) => (workers.get(worker) ?? []).map(({ bytes }) => deserialize(bytes) as Trace),
  };
}
