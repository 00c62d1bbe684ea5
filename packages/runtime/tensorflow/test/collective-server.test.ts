// The graph's queues and tensors are replaced here, so that a seeded test can decide the order of all events.
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { afterEach, expect, it, vi } from 'vitest';
import type { Pointer } from '../src/c-api/declarations.ts';
import type { CollectiveNode } from '../src/compile/collective-graph.ts';
import { createCollectiveServer } from '../src/compile/collective-server.ts';
import * as queues from '../src/compile/host-queue.ts';
import * as views from '../src/compile/host-view.ts';
import type { Collectives, Port } from '../src/engine.ts';
import type { Runtime } from '../src/runtime.ts';

afterEach(() => vi.restoreAllMocks());

const LENGTH = 3;

interface Tensor {
  readonly values: Float32Array;
  state: 'open' | 'abandoned' | 'freed';
}

/** Serves one run of a graph. Op i sends the value i, and the other ranks add 100. The test performs the `events`. */
function served(ops: readonly Pick<Port, 'kind' | 'lane'>[], signal: AbortSignal) {
  const events: { readonly isDequeue: boolean; readonly op: number; end(error?: Error): void }[] = [];
  const later = (op: number, isDequeue: boolean) =>
    new Promise<void>((resolve, reject) => {
      events.push({ op, isDequeue, end: (error) => (error ? reject(error) : resolve()) });
    });
  const [handles, tensors] = [new Map<Pointer, Float32Array>(), [] as Tensor[]];
  const [started, problems, results] = [[] as number[], [] as string[], new Map<number, number[]>()];
  const tensorsOfFailedOps: Tensor[] = [];
  let numHandles = 0n;
  const handleOf = (values: Float32Array) => {
    handles.set(++numHandles, values);
    return numHandles;
  };
  const viewOf = (values: Float32Array): views.HostView => {
    const tensor: Tensor = { values, state: 'open' };
    tensors.push(tensor);
    return {
      pieces: [values],
      toHandle: () => handleOf(values.slice()),
      abandon: () => void (tensor.state = 'abandoned'),
      [Symbol.dispose]() {
        if (tensor.state === 'freed') problems.push('a tensor was freed twice');
        if (tensor.state !== 'open') return;
        tensor.state = 'freed';
        values.fill(NaN);
      },
    };
  };
  vi.spyOn(views, 'hostView').mockImplementation((_runtime, handle) => viewOf(handles.get(handle)!));
  vi.spyOn(views, 'emptyHostView').mockImplementation((_runtime, _views, length) => viewOf(new Float32Array(length)));
  vi.spyOn(queues, 'hostQueue').mockImplementation((_runtime, name) => {
    const op = Number(/\d+/.exec(name));
    return {
      dequeue: () => later(op, true).then(() => [handleOf(new Float32Array(LENGTH).fill(op))]),
      enqueue: ([handle]: readonly Pointer[]) => void results.set(op, [...handles.get(handle!)!]),
    } as unknown as queues.HostQueue;
  });

  /** Like a process group, it uses the memory until it ends, even after an abort. */
  async function exchange({ index }: Port, input: Float32Array, output: Float32Array): Promise<Float32Array> {
    if (signal.aborted) problems.push('an op started after the abort');
    started.push(index);
    const used = tensors.filter(({ values }) => values === input || values === output);
    try {
      await later(index, false);
    } catch (error) {
      tensorsOfFailedOps.push(...used);
      throw error;
    } finally {
      if (used.some(({ state }) => state === 'freed')) problems.push('a tensor was freed while its op ran');
    }
    return output.fill(input[0]! + 100);
  }
  const collectives: Collectives = {
    allReduce: async (port, [buffer]) => void (await exchange(port, buffer!, buffer!)),
    allGather: (port, local, _signal, out) => exchange(port, local, out!),
    reduceScatter: (port, buffer) => exchange(port, buffer, new Float32Array(LENGTH)),
  };
  const TFE_DeleteTensorHandle = (handle: Pointer) =>
    handles.delete(handle) || problems.push('a handle was deleted twice');
  const nodes = ops.map((op) => ({ ...op, name: 'op', lengths: [LENGTH], resultLengths: [LENGTH] }));
  const runtime = { api: { TFE_DeleteTensorHandle } } as unknown as Runtime;
  const server = createCollectiveServer(runtime, 'step', nodes as unknown as CollectiveNode[]);
  const run = { events, handles, tensors, tensorsOfFailedOps, started, problems, results, outcomes: [] as string[] };
  void Promise.allSettled(server.serve(collectives, signal, 0n)).then((all) => {
    run.outcomes = all.map(({ status }) => status);
  });
  return run;
}

const anyOp = fc.record({
  kind: fc.constantFrom('allReduce', 'allGather', 'reduceScatter'),
  lane: fc.constantFrom('bulk', 'bulk', 'urgent'),
});
const anyRun = fc.record({
  ops: fc.array(anyOp, { minLength: 1, maxLength: 12, size: 'max' }),
  choices: fc.iterator(fc.noBias(fc.nat())),
  fault: fc.constantFrom('none', 'abort', 'error'),
  faultAt: fc.nat(15),
});

it("serves each lane's ops in order, and frees each tensor once, after its op, in any order of events", async () => {
  const property = fc.property(anyRun, async ({ ops, choices, fault, faultAt }) => {
    const aborting = new AbortController();
    const run = served(ops, aborting.signal);
    let hasFault = false;
    await nextTurn();
    for (let count = 0; run.events.length > 0; count++) {
      const dequeues = run.events.filter(({ isDequeue }) => isDequeue);
      // Each waiting dequeue blocks a thread of the pool, and must have ended before the next run may drain the queues.
      expect(new Set(dequeues.map(({ op }) => ops[op]!.lane)).size).toBe(dequeues.length);
      if (dequeues.length > 0) expect(run.outcomes).toEqual([]);
      const isFaulty = fault !== 'none' && count === faultAt;
      hasFault ||= isFaulty;
      if (isFaulty && fault === 'abort') aborting.abort(new Error('a worker was lost'));
      else {
        const [event] = run.events.splice((choices.next().value as number) % run.events.length, 1);
        event!.end(isFaulty ? new Error('a worker was lost') : undefined);
      }
      await nextTurn();
      // An abort does not wait for the other ranks.
      if (aborting.signal.aborted && !run.events.some(({ isDequeue }) => isDequeue))
        expect(run.outcomes).toContain('rejected');
    }

    expect(run.problems).toEqual([]);
    for (const lane of ['bulk', 'urgent']) {
      const started = run.started.filter((op) => ops[op]!.lane === lane);
      const planned = [...ops.keys()].filter((op) => ops[op]!.lane === lane);
      expect(started).toEqual(planned.slice(0, started.length));
    }
    for (const [op, values] of run.results) expect(values).toEqual(new Array(LENGTH).fill(op + 100));
    expect(run.outcomes.includes('rejected')).toBe(hasFault);
    if (!hasFault) expect([run.results.size, run.outcomes.length > 0]).toEqual([ops.length, true]);
    expect(run.handles.size).toBe(0);
    expect(run.tensors.filter(({ state }) => state === 'open')).toEqual([]);
    // A socket may still read the memory of a failed op.
    expect(run.tensorsOfFailedOps.filter(({ state }) => state !== 'abandoned')).toEqual([]);
  });
  await fc.assert(property, { numRuns: 200 });
});

it.each([
  { lane: 'bulk', numAtOnce: 6 },
  { lane: 'urgent', numAtOnce: 1 },
] as const)('has $numAtOnce ops of the lane $lane in flight while the network is slow', async ({ lane, numAtOnce }) => {
  const run = served(new Array(9).fill({ kind: 'allReduce', lane }), new AbortController().signal);
  for (let op = 0; op < 9; op++) {
    await nextTurn();
    run.events.find((event) => event.isDequeue && event.op === op)!.end();
  }
  await nextTurn();
  // No op may overtake the one that waits for the first.
  run.events.find(({ op }) => op === 1)?.end();
  await nextTurn();
  expect(run.started).toHaveLength(numAtOnce);
});
