import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { replaceFile } from '@circlet/common';
import { publishFile } from '@circlet/common/internal';
import { openToWrite } from '@circlet/common/internal/files';
import type { ControlBodies } from '@circlet/protocol';
import type { MemberState } from '../../membership/state.ts';
import { chromeTrace } from './chrome-trace.ts';

/** The settings of `--trace`. */
export interface TraceOptions {
  /** The default is `trace.json` in the run folder. */
  readonly path: string | undefined;
  /** Only this many of the last steps are kept. */
  readonly numSteps: number;
}

/** Collects the workers' traces, and writes them to one file when the run ends. */
export interface RunTimeline {
  add(worker: string, trace: ControlBodies['trace']): void;
  /** Writes the trace and returns its path, or null if no worker reached its first step. File errors are thrown. */
  write(runDirectory: string, members: readonly MemberState[]): Promise<string | null>;
}

export function runTimeline({ path, numSteps }: TraceOptions): RunTimeline {
  const window = stepWindow(numSteps);
  return {
    add: (worker, trace) => window.add(worker, trace),
    async write(runDirectory, members) {
      const workers = members.map(({ id, rank, join: { host, pid } }) => ({ rank, host, pid, steps: window.of(id) }));
      // Spans of other tracks may come from collective ops that run while a process group forms.
      const hasSteps = workers.some(({ steps }) =>
        steps.some(({ spans }) => spans.some(({ track }) => track === 'step')),
      );
      if (!hasSteps) return null;
      const file = path ?? join(runDirectory, 'trace.json');
      await (path === undefined ? replaceFile : publishFile)(file, async (draft) => {
        await using handle = await openToWrite(draft, 'w');
        await handle.writeFile(chromeTrace(workers));
      });
      return file;
    },
  };
}

type Trace = ControlBodies['trace'];

/** Holds the traces of each worker's last steps. */
export interface StepWindow {
  add(worker: string, trace: Trace): void;
  of(worker: string): readonly Trace[];
}

/** Keeps only the last `numSteps` steps, so that a long run needs no more memory than a short one. */
export function stepWindow(numSteps: number): StepWindow {
  // Traces are stored serialized, because a hundred objects per step and worker cause noticeable garbage collection
  // pauses.
  const workers = new Map<string, { readonly step: number; readonly bytes: Buffer }[]>();
  return {
    add(worker, trace) {
      const kept = (workers.get(worker) ?? []).filter(({ step }) => step > trace.step - numSteps);
      workers.set(worker, [...kept, { step: trace.step, bytes: serialize(trace) }]);
    },
    of: (worker) => (workers.get(worker) ?? []).map(({ bytes }) => deserialize(bytes) as Trace),
  };
}
