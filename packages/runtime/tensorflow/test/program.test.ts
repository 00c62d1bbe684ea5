import * as ops from '@circlet/ops';
import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import { describe, expect, it, vi } from 'vitest';
import type { Collectives, Port, PortTimes, ProgramDefinition, ProgramScope } from '../src/engine.ts';
import { registerTfjsBackend } from '../src/backend/tfjs-backend.ts';
import { numbers, testEngine, testRuntime } from './support/engine.ts';

const engine = testEngine();

function definition(name: string, body: (scope: ProgramScope) => Record<string, tf.Tensor>): ProgramDefinition {
  const inputs = { x: { shape: [4, 4], dtype: 'float32' } } as const;
  return { name, inputs, variables: {}, precision: 'fp32', ports: true, body };
}

const x = numbers(16, 1);

describe('collective ops', () => {
  /** These collective ops record the order of their calls, and return their inputs. */
  function noting(): { readonly seen: string[]; readonly collectives: Collectives } {
    const seen: string[] = [];
    const note = ({ name, lane }: Port): void => void seen.push(`${lane} ${name}`);
    return {
      seen,
      collectives: {
        allReduce: (port) => Promise.resolve(note(port)),
        allGather: (port, local) => {
          note(port);
          return Promise.resolve(local.slice());
        },
      },
    };
  }

  const twoLanes = ({ inputs }: ProgramScope): Record<string, tf.Tensor> => {
    const a = inputs['x'] as tf.Tensor2D;
    const deep = tf.relu(tf.matMul(tf.relu(tf.matMul(a, a)), a));
    // The deepest op is traced first, so the order of tracing differs from the start order.
    const [bucket1] = ops.allReduceBucket([tf.relu(deep)], { name: 'bucket1' });
    const [bucket0] = ops.allReduceBucket([tf.relu(tf.relu(a))], { name: 'bucket0' });
    const late = ops.allReduce(tf.relu(tf.relu(deep)), { name: 'late' });
    const early = ops.allReduce(a, { name: 'early' });
    return { y: tf.addN([bucket0!, bucket1!, late, early]) };
  };

  it('start in the order of their depth within each stream, whatever the order of tracing', async () => {
    using program = engine.compile(definition('lanes', twoLanes));
    expect(program.ports.map(({ name }) => name.replace(/#\d+$/, ''))).toEqual(['early', 'bucket0', 'bucket1', 'late']);
    expect(program.ports.map(({ index }) => index)).toEqual([0, 1, 2, 3]);
    for (let repetition = 0; repetition < 5; repetition++) {
      const { seen, collectives } = noting();
      (await program.run({ x }, { collectives }))['y']![Symbol.dispose]();
      const of = (lane: string) =>
        seen.filter((line) => line.startsWith(lane)).map((line) => line.replace(/#\d+$/, ''));
      expect(of('bulk')).toEqual(['bulk bucket0', 'bulk bucket1']);
      expect(of('urgent')).toEqual(['urgent early', 'urgent late']);
    }
  });

  it('run again and again if nothing uses a result', async () => {
    const body = ({ inputs }: ProgramScope): Record<string, tf.Tensor> => {
      ops.allReduce(inputs['x']!, { name: 'unused' });
      return { y: tf.relu(inputs['x']!) };
    };
    using program = engine.compile(definition('unused', body));
    const { seen, collectives } = noting();
    for (let step = 0; step < 3; step++) (await program.run({ x }, { collectives }))['y']![Symbol.dispose]();
    expect(seen).toHaveLength(3);
  });

  it('a bucket starts while the one before is under way, whose time it does not report again', async () => {
    using program = engine.compile(definition('overlap', twoLanes));
    const { promise: second, resolve: started } = Promise.withResolvers<void>();
    const allReduce: Collectives['allReduce'] = async ({ name }) => {
      if (name.startsWith('bucket1')) started();
      if (name.startsWith('bucket')) await second;
    };
    const times: PortTimes[] = [];
    const onPort = (each: PortTimes): void => void (each.port.lane === 'bulk' && times.push(each));
    (await program.run({ x }, { collectives: { ...noting().collectives, allReduce }, onPort }))['y']![Symbol.dispose]();
    expect(times).toHaveLength(2);
    expect(times[1]!.beginMs).toBeGreaterThanOrEqual(times[0]!.endMs);
  });

  it('six buckets can wait for the network without a warning of leaked listeners', async () => {
    const names = Array.from({ length: 6 }, (_, index) => `bucket${index}`);
    using program = engine.compile(
      definition('six', ({ inputs }) => ({
        y: tf.addN(names.flatMap((name, index) => ops.allReduceBucket([tf.mul(inputs['x']!, index + 2)], { name }))),
      })),
    );
    using emitWarning = vi.spyOn(process, 'emitWarning');
    const waiting: (() => void)[] = [];
    const allReduce: Collectives['allReduce'] = (_port, _buffers, signal) =>
      new Promise((resolve) => {
        signal.addEventListener('abort', () => resolve());
        if (waiting.push(resolve) === names.length) waiting.forEach((finish) => finish());
      });
    (await program.run({ x }, { collectives: { ...noting().collectives, allReduce } }))['y']![Symbol.dispose]();
    expect(emitWarning).not.toHaveBeenCalled();
  });

  it('an urgent op does not wait for a bucket that hangs', async () => {
    using program = engine.compile(definition('urgent', twoLanes));
    const { collectives } = noting();
    const { promise: late, resolve: reached } = Promise.withResolvers<void>();
    const { y } = await program.run(
      { x },
      {
        collectives: {
          ...collectives,
          async allReduce(port) {
            if (port.lane === 'bulk') {
              await late;
            } else if (port.name.startsWith('late')) {
              reached();
            }
          },
        },
      },
    );
    expect((await y!.read()).every(Number.isFinite)).toBe(true);
  });

  // Through a cancellation point, the shallow branch's product waits for products that follow the deep branch's
  // collective op.
  it('start in an order that cannot deadlock, even with cancellation points', async () => {
    const body = ({ inputs }: ProgramScope): Record<string, tf.Tensor> => {
      const a = inputs['x'] as tf.Tensor2D;
      let deep = ops.allReduce(tf.relu(tf.relu(tf.relu(tf.relu(a)))), { name: 'deep' });
      for (let index = 0; index < 8; index++) {
        deep = tf.matMul(deep, a);
      }
      return { y: tf.add(deep, ops.allReduce(tf.matMul(a, a), { name: 'shallow' })) };
    };
    using program = engine.compile(definition('branches', body));
    const { y } = await program.run({ x }, { collectives: noting().collectives });
    expect((await y!.read()).every(Number.isFinite)).toBe(true);
  });

  it("enter the graph's hash with their order, kind and size, but not with rank-local sizes", () => {
    const hash = (body: (scope: ProgramScope) => Record<string, tf.Tensor>): string => {
      using program = engine.compile(definition('hashed', body));
      return program.hash;
    };
    const gather = (rank: number) => (scope: ProgramScope) => {
      const rows = tf.slice(scope.inputs['x'] as tf.Tensor2D, 0, rank + 1);
      return { y: ops.allGather(rows, { counts: [1, 2], rank }) };
    };
    expect(hash(twoLanes)).toBe(hash(twoLanes));
    expect(hash(gather(0))).toBe(hash(gather(1)));
    const reduce = (names: readonly string[]) => (scope: ProgramScope) => ({
      y: tf.addN(names.map((name) => ops.allReduce(scope.inputs['x']!, { name }))),
    });
    expect(hash(reduce(['a', 'b']))).not.toBe(hash(reduce(['b', 'a'])));
    expect(hash(reduce(['a']))).not.toBe(hash(reduce(['a', 'b'])));
  });
});

it('overlapping runs of one graph are rejected', async () => {
  using program = engine.compile(definition('overlapping', ({ inputs }) => ({ y: tf.relu(inputs['x']!) })));
  const running = program.run({ x });
  await expect(program.run({ x })).rejects.toThrow(failure('CIRCLET_TENSORFLOW_PROGRAM'));
  (await running)['y']![Symbol.dispose]();
});

describe('tracing', () => {
  it.each<[string, (x: tf.Tensor) => tf.Tensor]>([
    ['whatever is computed', (x) => tf.relu(tf.sub(tf.matMul(x as tf.Tensor2D, x as tf.Tensor2D), 1))],
    [
      'with gradients and what a customGrad saves for them',
      (x) => {
        const square = tf.customGrad((a, save) => {
          (save as tf.GradSaveFunc)([tf.mul(a as tf.Tensor, 2)]);
          return { value: tf.square(a as tf.Tensor), gradFunc: (dy, [twice]) => tf.mul(dy, twice!) };
        });
        return tf.grad((a) => tf.sum(square(a)))(x);
      },
    ],
    [
      'and when the body fails',
      (x) => {
        tf.neg(x);
        throw new Error('a bug of the user');
      },
    ],
  ])('leaves no tensor, no data and no handle behind, %s', (_what, body) => {
    const { eager } = registerTfjsBackend(testRuntime());
    const compile = (): void => {
      try {
        engine
          .compile(definition('traced', ({ inputs }) => ({ y: body(inputs['x']!), x: inputs['x']! })))
          [Symbol.dispose]();
      } catch (error) {
        expect(error).toMatchObject({ message: 'a bug of the user' });
      }
    };
    const counts = () => ({ ...tf.memory(), handles: eager.numTensors, ids: tf.backend().numDataIds() });
    compile();
    const before = counts();
    for (let repetition = 0; repetition < 10; repetition++) {
      compile();
    }
    expect(counts()).toEqual(before);
  });

  it('captures an eager tensor as a constant, and leaves it usable', async () => {
    await tf.setBackend('tensorflow');
    const captured = tf.tensor2d(numbers(16, 5), [4, 4]);
    using program = engine.compile(definition('capture', ({ inputs }) => ({ y: tf.add(inputs['x']!, captured) })));
    expect([...captured.dataSync()]).toEqual([...numbers(16, 5)]);
    captured.dispose();
    const { y } = await program.run({ x: new Float32Array(16).fill(1) });
    expect([...(await y!.read())]).toEqual([...numbers(16, 5).map((value) => value + 1)]);
  });
});

it('all-reduces a long tensor in pieces, which are empty once the op has ended', async () => {
  const length = 2 ** 22 + 5;
  using program = engine.compile({
    ...{ name: 'long', precision: 'fp32', ports: true, variables: {} },
    inputs: { x: { shape: [length], dtype: 'float32' } },
    body: ({ inputs: { x } }) => ({ y: ops.allReduce(x!) }),
  });
  const held: Float32Array[] = [];
  const allReduce = (_port: unknown, pieces: readonly Float32Array[]) => {
    expect(pieces.map((piece) => piece.length)).toEqual([2 ** 22, 5]);
    for (const piece of pieces) piece[piece.length - 1]! *= 10;
    return Promise.resolve(void held.push(...pieces));
  };
  const x = new Float32Array(length).fill(1).fill(2, -1);
  const { y } = await program.run({ x }, { collectives: { allReduce } as never });
  using sum = y!;
  expect([...(await sum.read()).subarray(-7)]).toEqual([1, 10, 1, 1, 1, 1, 20]);
  expect(held.map((piece) => piece.length)).toEqual([0, 0]);
});
