import * as ops from '@circlet/ops';
import { failure } from '@circlet/testing/matchers';
import * as tf from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import type { ProgramScope } from '../src/engine.ts';
import { testEngine } from './support/engine.ts';

// Programs that a trace must refuse. Each names the op (or tfjs function) and this file with the line.

const engine = testEngine();
const weights = tf.variable(tf.tensor1d([1, 2, 3]), true, 'weights');

type Body = (scope: ProgramScope) => unknown;

const REFUSED: readonly (readonly [what: string, code: string, named: RegExp | null, body: Body])[] = [
  ['dataSync', 'VALUE', null, ({ inputs: { x } }) => tf.scalar(x!.dataSync()[0] ?? 0)],
  ['arraySync', 'VALUE', null, ({ inputs: { x } }) => tf.tensor(x!.arraySync() as number[])],
  [
    'control flow on a value',
    'VALUE',
    null,
    ({ inputs: { x } }) => (tf.all(tf.greater(x!, 0)).dataSync()[0] === 1 ? x : tf.neg(x!)),
  ],
  [
    'a read whose error the body swallows',
    'VALUE',
    null,
    ({ inputs: { x } }) => {
      try {
        x!.dataSync();
      } catch {
        // As a careless user might.
      }
      return x;
    },
  ],
  [
    'data(), which nobody awaits',
    'VALUE',
    null,
    ({ inputs: { x } }) => {
      void x!.data();
      return x;
    },
  ],
  [
    'an asynchronous mask',
    'VALUE',
    /tf\.whereAsync/,
    ({ inputs: { x } }) => {
      void tf.whereAsync(tf.greater(x!, 0));
      return x;
    },
  ],
  ['a shape that depends on values', 'VALUE', /Unique/, ({ inputs: { x } }) => tf.unique(x!).values],
  ['an asynchronous body', 'PROGRAM', /promise/i, async ({ inputs: { x } }) => Promise.resolve(x)],
  ['dropout', 'RANDOM', /tf\.dropout/, ({ inputs: { x } }) => tf.dropout(x!, 0.5)],
  [
    'dropout with a seed in JavaScript',
    'RANDOM',
    /tf\.dropout/,
    ({ inputs: { x } }) => tf.dropout(x!, 0.5, undefined, 7),
  ],
  ['randomNormal', 'RANDOM', /tf\.randomNormal/, ({ inputs: { x } }) => tf.add(x!, tf.randomNormal([3]))],
  ['randomUniform', 'RANDOM', /tf\.randomUniform/, ({ inputs: { x } }) => tf.add(x!, tf.randomUniform([3]))],
  [
    'multinomial',
    'RANDOM',
    /tf\.multinomial/,
    ({ inputs: { x } }) => tf.cast(tf.multinomial(x as tf.Tensor1D, 3), 'float32'),
  ],
  ['Math.random', 'RANDOM', /Math\.random/, ({ inputs: { x } }) => tf.mul(x!, Math.random())],
  [
    'data as a constant',
    'CONSTANT',
    /(?=.*\[1, 4194305\])(?=.*16777220)(?=.*BatchMatMul)/,
    ({ inputs: { x } }) =>
      tf.matMul(
        tf.slice(x!, 0, [1]).reshape([1, 1]),
        tf.tensor2d(new Float32Array(2 ** 22 + 1).fill(1, 0, 7), [1, 2 ** 22 + 1]),
      ),
  ],
  [
    'tf.train',
    'ASSIGN',
    /SGDOptimizer/,
    ({ inputs: { x } }) => tf.train.sgd(0.1).minimize(() => tf.sum(tf.mul(weights, x!)), true),
  ],
  [
    'Variable.assign',
    'ASSIGN',
    /'weights'/,
    ({ inputs: { x } }) => {
      weights.assign(x as tf.Tensor1D);
      return x;
    },
  ],
  [
    'the gradient of cumprod',
    'GRADIENT',
    /Cumprod/,
    ({ inputs: { x } }) => tf.grad((value) => tf.sum(tf.cumprod(value)))(x!),
  ],
  [
    'an unused parameter',
    'UNUSED',
    /\bunused\b/,
    ({ inputs: { x, unused } }) => tf.grads((a, _b) => tf.sum(tf.square(a!)))([x!, unused!])[0],
  ],
  [
    'a parameter whose path is cut',
    'UNUSED',
    /\bx\b/,
    ({ inputs: { x, unused } }) => tf.grads((a, b) => tf.sum(tf.mul(ops.stopGradient(a!), b!)))([x!, unused!])[0],
  ],
];

it.each(REFUSED)('refuses %s', (_what, code, named, body) => {
  const problem = attempt(body);
  expect(problem).toMatchObject({
    code: code === 'PROGRAM' ? 'CIRCLET_TENSORFLOW_PROGRAM' : `CIRCLET_TENSORFLOW_TRACE_${code}`,
  });
  if (named !== null) expect(problem?.message).toMatch(named);
  if (code !== 'PROGRAM') {
    expect(problem?.message).toMatch(/traps-refused\.test\.ts:\d+:\d+/);
  }
});

it('restores tfjs after a rejected trace', () => {
  const before = [Math.random, tf.getBackend()];
  REFUSED.forEach(([, , , body]) => attempt(body));
  expect(tf.randomNormal([2]).size).toBe(2);
  weights.assign(tf.tensor1d([4, 5, 6]));
  expect([Math.random, tf.getBackend()]).toEqual(before);
  const [gradient] = tf.grads((a, b) => tf.sum(tf.mul(a!, b!)))([tf.scalar(2), tf.scalar(3)]);
  expect(gradient?.dataSync()[0]).toBe(3);
});

it('refuses a tensor of another trace', () => {
  let smuggled: tf.Tensor | undefined;
  const body: Body = ({ inputs: { x } }) => {
    smuggled ??= tf.keep(tf.neg(x!));
    return tf.add(x!, smuggled);
  };
  expect(attempt(body)).toBeUndefined();
  expect(attempt(body)).toEqual(failure('CIRCLET_TENSORFLOW_TRACE_VALUE'));
});

let programs = 0;

/** Returns the error that compiling the body throws. */
function attempt(body: Body): Error | undefined {
  const shape = [3];
  try {
    engine
      .compile({
        name: `refused${programs++}`,
        inputs: { x: { shape, dtype: 'float32' }, unused: { shape, dtype: 'float32' } },
        variables: {},
        precision: 'fp32',
        ports: false,
        body: (scope) => {
          const y = body(scope) as tf.Tensor;
          return y instanceof Promise ? (y as never) : { y };
        },
      })
      [Symbol.dispose]();
    return undefined;
  } catch (error) {
    return error as Error;
  }
}
