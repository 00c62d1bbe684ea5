import * as ops from '@circlet/ops';
import { failure, naming } from '@circlet/testing/matchers';
import { beforeDeadline } from '@circlet/testing/waits';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it, vi } from 'vitest';
import { registerTfjsBackend } from '../src/backend/tfjs-backend.ts';
import type { Pointer } from '../src/c-api/declarations.ts';
import { call } from '../src/compile/call.ts';
import type { NativeTensor } from '../src/compile/device-values.ts';
import * as queues from '../src/compile/host-queue.ts';
import { DT } from '../src/dtypes.ts';
import { readHandleSync } from '../src/eager/eager-binding.ts';
import type { Collectives, Program, ProgramDefinition, Variable } from '../src/engine.ts';
import { numbers, testEngine, testRuntime } from './support/engine.ts';

const runtime = testRuntime();
const engine = testEngine();

/** These collective ops never finish, as with a dead peer. They signal when the graph has reached one. */
function silence(): { readonly collectives: Collectives; readonly reached: Promise<void> } {
  const { promise: reached, resolve: reach } = Promise.withResolvers<void>();
  const wait = (): Promise<never> => {
    reach();
    return new Promise(() => undefined);
  };
  return {
    collectives: { allReduce: wait, allGather: wait },
    reached: beforeDeadline(reached, 'the run to reach a collective op'),
  };
}

const alone: Collectives = {
  allReduce: () => Promise.resolve(),
  allGather: (_port, local) => Promise.resolve(local.slice()),
};

/** Resolves when no native call of a run holds a thread any more. */
async function allWound(): Promise<void> {
  const release = await runtime.threadBudget.take(1_000, AbortSignal.timeout(120_000));
  release();
}

describe('a run that waits for its peers', () => {
  const definition = (name: string): ProgramDefinition => ({
    name,
    inputs: { x: { shape: [3], dtype: 'float32' } },
    variables: {},
    precision: 'fp32',
    ports: true,
    body: ({ inputs: { x } }) => {
      const [bulk] = ops.allReduceBucket([ops.allReduce(x!)], { name: 'bucket0' });
      return { y: tf.mul(bulk!, 2) };
    },
  });
  const x = Float32Array.of(1, 2, 3);

  it('rejects when its signal is aborted, and leaves the graph, variables and queues usable', async () => {
    using program = engine.compile(definition('waiting'));
    for (let repetition = 0; repetition < 10; repetition++) {
      const peer = silence();
      const controller = new AbortController();
      const running = program.run({ x }, { collectives: peer.collectives, signal: controller.signal });
      await peer.reached;
      controller.abort(new Error('a peer has gone'));
      await expect(running).rejects.toMatchObject({
        code: 'CIRCLET_TENSORFLOW_ABANDONED',
        updatesVariables: false,
        message: naming('waiting'),
        cause: expect.objectContaining({ message: 'a peer has gone' }) as Error,
      });
      expect(await valuesOf(program, { x }, alone)).toEqual([2, 4, 6]);
    }
  });

  it('runs normally during and after prepare()', async () => {
    const counter = engine.createVariable('prepared-counter', { shape: [], dtype: 'float32' }, Float32Array.of(1));
    using program = engine.compile({
      ...definition('prepared'),
      variables: { counter },
      body: (scope) => {
        scope.assign('counter', tf.add(scope.variables['counter']!, 1));
        return definition('prepared').body(scope);
      },
    });
    const count = async (): Promise<number> => {
      using value = counter.snapshot();
      return (await value.read())[0] as number;
    };
    program.prepare();
    await allWound();
    expect(await count(), 'nothing has run').toBe(1);
    program.prepare();
    program.prepare();
    expect(await valuesOf(program, { x }, alone)).toEqual([2, 4, 6]);
    expect(await count()).toBe(2);
    counter[Symbol.dispose]();
  });

  it('can be disposed during prepare()', async () => {
    for (let repetition = 0; repetition < 5; repetition++) {
      using program = engine.compile(definition('prepared in vain'));
      program.prepare();
    }
    await allWound();
  });

  it("rejects with a collective op's error, and cancels the native call", async () => {
    using program = engine.compile(definition('failing'));
    const failing: Collectives = { ...alone, allReduce: () => Promise.reject(new Error('rank 1 is lost')) };
    for (let repetition = 0; repetition < 10; repetition++) {
      await expect(program.run({ x }, { collectives: failing })).rejects.toThrow('rank 1 is lost');
      expect(await valuesOf(program, { x }, alone)).toEqual([2, 4, 6]);
    }
  });

  it("keeps a collective op's buffers valid until that op ends", async () => {
    using program = engine.compile(definition('late'));
    let late: Float32Array | undefined;
    let finish = (): void => undefined;
    const controller = new AbortController();
    const running = program.run(
      { x },
      {
        signal: controller.signal,
        collectives: {
          ...alone,
          allReduce: (_port, [buffer]) => {
            late = buffer;
            controller.abort();
            return new Promise((resolve) => (finish = resolve));
          },
        },
      },
    );
    await expect(running).rejects.toThrow(failure('CIRCLET_TENSORFLOW_ABANDONED'));
    // A ring all-reduce may still write into its buffers, so their memory must not have been reused yet.
    expect([...late!]).toEqual([1, 2, 3]);
    late!.fill(7);
    expect([...late!]).toEqual([7, 7, 7]);
    finish();
    expect(await valuesOf(program, { x }, alone)).toEqual([2, 4, 6]);
  });

  it('rejects at once for a signal that is already aborted, even while the previous run is still stopping', async () => {
    using program = engine.compile(definition('early'));
    const peer = silence();
    const controller = new AbortController();
    const running = program.run({ x }, { collectives: peer.collectives, signal: controller.signal });
    await peer.reached;
    controller.abort();
    await expect(running).rejects.toThrow(failure('CIRCLET_TENSORFLOW_ABANDONED'));
    await expect(program.run({ x }, { signal: controller.signal })).rejects.toThrow(
      failure('CIRCLET_TENSORFLOW_ABANDONED'),
    );
    const second = new AbortController();
    const next = program.run({ x }, { signal: second.signal, collectives: alone });
    second.abort();
    await expect(next).rejects.toThrow(failure('CIRCLET_TENSORFLOW_ABANDONED'));
    expect(await valuesOf(program, { x }, alone)).toEqual([2, 4, 6]);
  });

  it('can be disposed while an abandoned run is still stopping', async () => {
    const program = engine.compile(definition('disposed'));
    const peer = silence();
    const controller = new AbortController();
    const running = program.run({ x }, { collectives: peer.collectives, signal: controller.signal });
    await peer.reached;
    controller.abort();
    await expect(running).rejects.toThrow(failure('CIRCLET_TENSORFLOW_ABANDONED'));
    const removals = vi.spyOn(runtime.api, 'TFE_ContextRemoveFunction');
    program[Symbol.dispose]();
    await allWound();
    await new Promise((resolve) => setImmediate(resolve));
    expect(removals).toHaveBeenCalledTimes(1);
    vi.restoreAllMocks();
  });
});

describe('a run that computes', () => {
  const size = 512;
  const x = numbers(size * size, 1);

  /**
   * Compiles a collective op followed by a chain of matrix products of some milliseconds each. The last one sets the
   * variable `reached`.
   */
  function chain(numProducts: number, cancellable: boolean, reached: Variable): ProgramDefinition {
    return {
      name: `chain of ${numProducts}`,
      inputs: { x: { shape: [size, size], dtype: 'float32' } },
      variables: { reached },
      precision: 'fp32',
      ports: true,
      cancellable,
      body: ({ inputs: { x }, assign }) => {
        let y = ops.allReduce(x as tf.Tensor2D);
        for (let index = 0; index < numProducts; index++) {
          y = tf.div(tf.matMul(x as tf.Tensor2D, y), 13); // so that values stay about as large
        }
        const corner = tf.slice(y, [0, 0], [1, 3]);
        assign('reached', corner);
        return { y: corner };
      },
    };
  }

  const BEFORE = [7, 7, 7];

  function variable(): { readonly reached: Variable; readonly value: () => Promise<number[]> } {
    const reached = engine.createVariable('reached', { shape: [1, 3], dtype: 'float32' }, Float32Array.from(BEFORE));
    return {
      reached,
      async value() {
        using snapshot = reached.snapshot();
        return [...(await snapshot.read())];
      },
    };
  }

  /** Abandons a run after its collective op, and waits until TensorFlow has stopped it. */
  async function abandonInTheChain(program: Program, beforeAbort?: () => void): Promise<void> {
    const controller = new AbortController();
    const onPort = (): void => {
      beforeAbort?.();
      controller.abort();
    };
    const running = program.run({ x }, { signal: controller.signal, collectives: alone, onPort });
    await expect(running).rejects.toThrow(failure('CIRCLET_TENSORFLOW_ABANDONED'));
    await allWound();
  }

  /** Blocks the event loop, so that the run cannot resolve meanwhile. */
  function blockUntilEmpty({ resource }: queues.HostQueue): void {
    for (const deadlineMs = performance.now() + 120_000; performance.now() < deadlineMs;) {
      const [handle] = call(runtime, 'QueueSizeV2', [resource], 1) as [Pointer];
      const [length] = readHandleSync(runtime, handle) as Int32Array;
      runtime.api.TFE_DeleteTensorHandle(handle);
      if (length === 0) return;
    }
    throw new Error('The graph did not take the sum.');
  }

  it('stops at the next cancellation point', async () => {
    const { reached, value } = variable();
    using _reached = reached;
    // The chain is long, so that even a delayed abort comes before its end. It costs nothing as long as runs do stop.
    using program = engine.compile(chain(400, true, reached));
    for (let repetition = 0; repetition < 5; repetition++) {
      await abandonInTheChain(program);
      expect(await value()).toEqual(BEFORE);
    }
    const corner = await valuesOf(program, { x });
    expect(await value()).toEqual(corner);
    expect(corner).not.toEqual(BEFORE);
  });

  it('runs to its end without cancellation points', async () => {
    const { reached, value } = variable();
    using _reached = reached;
    using created = vi.spyOn(queues, 'hostQueue');
    using program = engine.compile(chain(32, false, reached));
    const inbound = created.mock.results[created.mock.calls.findIndex(([, name]) => name.endsWith('/in'))];
    // The graph must have taken the sum. Otherwise the op that takes it is cancelled, and the chain never begins.
    await abandonInTheChain(program, () => blockUntilEmpty(inbound?.value as queues.HostQueue));
    const wound = await value();
    expect(wound).not.toEqual(BEFORE);
    expect(await valuesOf(program, { x })).toEqual(wound);
  });
});

it('removes the tokens that a cancelled run left in the queue', () => {
  using queue = queues.hostQueue(runtime, 'tokens', [DT.INT32], -1);
  using token = engine.upload({ shape: [], dtype: 'int32' }, Int32Array.of(0));
  for (let index = 0; index < 3; index++) queue.enqueue([(token as NativeTensor).handle]);
  expect(queueSize(queue.resource)).toBe(3);
  queue.drain();
  expect(queueSize(queue.resource)).toBe(0);
});

function queueSize(queue: Pointer): number {
  const [size] = call(runtime, 'QueueSizeV2', [queue], 1);
  const { id } = registerTfjsBackend(runtime).eager.adopt(size!);
  const [count] = registerTfjsBackend(runtime).eager.tensorDataSync(id) as Int32Array;
  registerTfjsBackend(runtime).eager.deleteTensor(id);
  return count!;
}

async function valuesOf(
  program: Program,
  inputs: Readonly<Record<string, Float32Array>>,
  collectives: Collectives = alone,
): Promise<number[]> {
  const { y } = await program.run(inputs, { collectives });
  using tensor = y!;
  return [...(await tensor.read())];
}

it("announces a program's runs until one has succeeded", async () => {
  const told: string[] = [];
  engine.onFirstRun?.(() => {
    told.push('begins');
    return { [Symbol.dispose]: () => void told.push('ends') };
  });
  using program = engine.compile({
    name: 'announced',
    ports: false,
    precision: 'fp32',
    inputs: { x: { shape: [1], dtype: 'float32' } },
    variables: {},
    body: ({ inputs: { x } }) => ({ y: tf.neg(x!) }),
  });
  const inputs = { x: Float32Array.of(1) };
  await expect(program.run(inputs, { signal: AbortSignal.abort() })).rejects.toThrow();
  const running = program.run(inputs);
  expect(told).toEqual(['begins', 'ends', 'begins']);
  (await running)['y']?.[Symbol.dispose]();
  (await program.run(inputs))['y']?.[Symbol.dispose]();
  expect(told).toEqual(['begins', 'ends', 'begins', 'ends']);
});
