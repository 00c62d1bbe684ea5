import { allGather, allReduce, allReduceBucket } from '@circlet/ops';
import { type Collectives, type Program, RunAbandonedError } from '@circlet/tensorflow';
import type { Tensor } from '@tensorflow/tfjs-core';
import { afterAll, describe, expect, it } from 'vitest';
import { countEvents } from '../src/index.ts';
import { copiesStartingWith, firstDifference, gpuEngine, logged, ramp } from './support/this-process.ts';

// These programs only move values, so their results are exact on a GPU that computes nothing.

const engine = gpuEngine();
afterAll(() => engine[Symbol.asyncDispose]());

/** A 512 × 512 × 3 × 3 filter has this many values. */
const LARGE = 2_359_296;

let numPrograms = 0;

function compile(lengths: readonly number[], body: (inputs: Tensor[]) => Tensor[]): Program {
  return engine.compile({
    name: `ports-${numPrograms++}`,
    precision: 'fp32',
    ports: true,
    inputs: Object.fromEntries(lengths.map((length, index) => [`x${index}`, { shape: [length], dtype: 'float32' }])),
    variables: {},
    body: ({ inputs }) => Object.fromEntries(body(Object.values(inputs)).map((output, index) => [`y${index}`, output])),
  });
}

async function run(program: Program, inputs: readonly Float32Array[], collectives: Collectives, signal?: AbortSignal) {
  const values = Object.fromEntries(inputs.map((input, index) => [`x${index}`, input]));
  const outputs = await program.run(values, { collectives, ...(signal === undefined ? {} : { signal }) });
  const results = await Promise.all(Object.values(outputs).map((output) => output.read()));
  Object.values(outputs).forEach((output) => output[Symbol.dispose]());
  return results;
}

/** The other ranks contribute `offset` to every sum, and a ramp from `offset` after this rank's rows to every gather. */
function peers(offset: number): Collectives {
  return {
    allReduce(_port, buffers) {
      for (const buffer of buffers) buffer.forEach((value, index) => (buffer[index] = value + offset));
      return Promise.resolve();
    },
    allGather({ counts = [] }, local) {
      const gathered = new Float32Array(local.length + (counts[1] ?? 0));
      gathered.set(local);
      gathered.set(ramp(counts[1] ?? 0, offset), local.length);
      return Promise.resolve(gathered);
    },
  };
}

describe.each(['bulk', 'urgent'] as const)('the %s lane', (lane) => {
  it('takes a large tensor from the GPU and puts its sum there, through pinned memory', async () => {
    const spec = { shape: [LARGE], dtype: 'float32' } as const;
    using source = engine.createVariable('source', spec, ramp(LARGE, 1));
    using target = engine.createVariable('target', spec, new Float32Array(LARGE));
    using program = engine.compile({
      name: `between-variables-${lane}`,
      precision: 'fp32',
      ports: true,
      inputs: {},
      variables: { source, target },
      body(scope) {
        scope.assign('target', allReduce(scope.variables['source'] as Tensor, { lane }));
        return {};
      },
    });
    for (const offset of [100, 200]) {
      const { events } = await logged(() => run(program, [], peers(offset)));
      expect(copiesStartingWith(events, 'deviceToHost', 1)).toEqual([4 * LARGE]);
      expect(copiesStartingWith(events, 'hostToDevice', 1 + offset)).toEqual([4 * LARGE]);
      // A queue on the GPU would copy through pageable memory, and synchronise the stream for every tensor.
      expect(countEvents(events).pageable.count).toBe(0);
      expect(countEvents(events).syncs).toBeLessThanOrEqual(1);
      using sum = target.snapshot();
      expect(firstDifference(await sum.read(), ramp(LARGE, 1 + offset))).toBe(-1);
    }
    using unchanged = source.snapshot();
    expect(firstDifference(await unchanged.read(), ramp(LARGE, 1))).toBe(-1);
  });

  it('returns the rows of all ranks', async () => {
    using program = compile([LARGE], ([x]) => [allGather(x as Tensor, { lane, counts: [LARGE, 1_000], rank: 0 })]);
    const [gathered = new Float32Array()] = await run(program, [ramp(LARGE, 1)], peers(-5_000));
    expect(firstDifference(gathered.subarray(0, LARGE), ramp(LARGE, 1))).toBe(-1);
    expect(gathered.subarray(LARGE)).toEqual(ramp(1_000, -5_000));
  });
});

// Small values are joined by a kernel, so they leave as zeros. They come back as slices, which need no kernel if they are aligned.
describe('small values', () => {
  it('come back in their places in a bucket that also has large ones', async () => {
    const lengths = [64, 20_000, 128, 30_000, 256];
    using program = compile(lengths, (inputs) => allReduceBucket(inputs, { name: 'bucket' }));
    const left: number[] = [];
    const results = await run(
      program,
      lengths.map((length) => ramp(length, 1)),
      {
        ...peers(0),
        allReduce(_port, buffers) {
          left.push(...buffers.map(({ length }) => length));
          buffers.forEach((buffer) => buffer.set(ramp(buffer.length, buffer.length)));
          return Promise.resolve();
        },
      },
    );
    expect(left).toEqual([20_000, 30_000, 448]);
    expect(results).toEqual([
      ramp(64, 448),
      ramp(20_000, 20_000),
      ramp(128, 448 + 64),
      ramp(30_000, 30_000),
      ramp(256, 448 + 64 + 128),
    ]);
  });

  it('come back from an all-reduce and an all-gather of their own', async () => {
    using program = compile([3, 5], ([x, rows]) => [
      allReduce(x as Tensor),
      allGather(rows as Tensor, { counts: [5, 2], rank: 0 }),
    ]);
    const results = await run(program, [new Float32Array(3), new Float32Array(5)], peers(7));
    expect(results).toEqual([Float32Array.of(7, 7, 7), Float32Array.of(0, 0, 0, 0, 0, 7, 8)]);
  });
});

it('serves an urgent port while a bulk port waits for its peers', async () => {
  using program = compile([20_000, 30_000], ([bulk, urgent]) => [
    allReduce(bulk as Tensor, { lane: 'bulk' }),
    allReduce(urgent as Tensor, { lane: 'urgent' }),
  ]);
  const { promise: urgentServed, resolve: onUrgent } = Promise.withResolvers<void>();
  const results = await run(program, [ramp(20_000, 1), ramp(30_000, 2)], {
    ...peers(0),
    async allReduce(port, buffers, signal) {
      if (port.lane === 'bulk') await urgentServed;
      await peers(port.lane === 'bulk' ? 10 : 20).allReduce(port, buffers, signal);
      onUrgent();
    },
  });
  expect(results).toEqual([ramp(20_000, 11), ramp(30_000, 22)]);
});

describe('a run that ends in the middle leaves nothing behind for the next one', () => {
  /** The second port sends the first one's result. The third has left the program by the time the second is served. */
  const threePorts = (): Program =>
    compile([20_000, 20_000], ([x, other]) => [
      allReduce(allReduce(x as Tensor, { name: 'first', lane: 'urgent' }), { name: 'second', lane: 'urgent' }),
      allReduce(other as Tensor, { name: 'third', lane: 'bulk' }),
    ]);
  const stale = [ramp(20_000, -50_000), ramp(20_000, -90_000)];
  const expectCleanRun = async (program: Program): Promise<void> =>
    expect(await run(program, [ramp(20_000, 1), ramp(20_000, 2)], peers(10))).toEqual([
      ramp(20_000, 21),
      ramp(20_000, 12),
    ]);

  it.each(['first', 'second', 'third'])('when it is abandoned at the %s port', async (name) => {
    using program = threePorts();
    const abandon = new AbortController();
    const silentPeers: Collectives = {
      ...peers(0),
      allReduce(port, buffers, signal) {
        if (!port.name.startsWith(name)) return peers(1).allReduce(port, buffers, signal);
        abandon.abort();
        return new Promise((resolve) => setTimeout(resolve));
      },
    };
    await expect(run(program, stale, silentPeers, abandon.signal)).rejects.toThrow(RunAbandonedError);
    await expectCleanRun(program);
  });

  it('when a collective fails', async () => {
    using program = threePorts();
    const lost = new Error('a peer was lost');
    await expect(run(program, stale, { ...peers(0), allReduce: () => Promise.reject(lost) })).rejects.toThrow(lost);
    await expectCleanRun(program);
  });
});
