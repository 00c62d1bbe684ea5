import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { replaceFileSync } from '@circlet/common';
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
  write(runDirectory: string, members: readonly MemberState[]): string | null;
}

export function runTimeline({ path, numSteps }: TraceOptions): RunTimeline {
  const window = stepWindow(numSteps);
  return {
    add: (worker, trace) => window.add(worker, trace),
    write(runDirectory, members) {
      const workers = members.map(({ id, rank, join: { host, pid } }) => ({ rank, host, pid, steps: window.of(id) }));
      // Spans of other tracks may come from collective ops that run while a process group forms.
      const hasSteps = workers.some(({ steps }) =>
        steps.some(({ spans }) => spans.some(({ track }) => track === 'step')),
      );
      if (!hasSteps) return null;
      const file = path ?? join(runDirectory, 'trace.json');
      writePieces(file, chromeTrace(workers));
      return file;
    },
  };
}

/** Writing blocks of this size needs few system calls. */
const BLOCK_CHARACTERS = 1_048_576;

/** Writes a file atomically from pieces. If it throws, no partial file is left. */
function writePieces(path: string, pieces: Iterable<string>): void {
  replaceFileSync(path, (partial) => {
    const file = openSync(partial, 'w');
    try {
      let block = '';
      for (const piece of pieces) {
        block += piece;
        if (block.length < BLOCK_CHARACTERS) continue;
        writeSync(file, block);
        block = '';
      }
      writeSync(file, block);
    } finally {
      closeSync(file);
    }
  });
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
