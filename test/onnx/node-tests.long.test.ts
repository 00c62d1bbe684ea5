import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { graphFunction, type OnnxGraph, type OnnxNode, type OnnxTensor, tensorOf, type Value } from '@circlet/onnx';
import { temporaryFolder } from '@circlet/testing/folders';
import { decodeOnnxGraph, decodeOnnxTensor } from '@circlet/weights';
import * as tf from '@tensorflow/tfjs-core';
import { afterAll, describe, expect, it } from 'vitest';
import { OPS } from '../../packages/runtime/onnx/src/ops/index.ts';
import { numbers } from '../../packages/runtime/tensorflow/test/support/engine.ts';
import { type HostTensor, mapValues, runCompiled } from './support.ts';

// ONNX's own tests run twice: folded as constants, and compiled by TensorFlow with gradients. The package `onnx` generates
// them, in the Python that CIRCLET_PYTHON names.

const python = process.env['CIRCLET_PYTHON'] ?? 'python3';
const hasOnnx = spawnSync(python, ['-c', 'import onnx']).status === 0;
const folder = await temporaryFolder();
afterAll(() => folder[Symbol.asyncDispose]());
if (hasOnnx) execFileSync(python, [join(import.meta.dirname, 'node_tests.py'), folder.path, 'If', ...Object.keys(OPS)]);

interface NodeTest {
  readonly name: string;
  readonly graph: OnnxGraph;
  readonly inputs: Readonly<Record<string, OnnxTensor>>;
  readonly outputs: readonly OnnxTensor[];
}

/** These tests are left out, because Circlet differs from ONNX there. */
const DIFFERENCES = [
  // The run decides whether dropout and batch norms train, whatever the file says.
  /^test_training_dropout(_default)?(_mask)?$|^test_batchnorm_.*_training_mode$/,
  // The maximum of no values is NaN, and so is a remainder by infinity.
  /^test_reduce_(max|min|log_sum_exp)_empty_set|^test_mod_float_edge_cases_fmod_0/,
  // This input is −1 in float32, in which Circlet computes.
  /^test_log1p_near_negative_one_float64$/,
  // Only the filter's shape shows the third spatial axis, so it is refused when shapes are inferred.
  /^test_convtranspose_3d$/,
];

const names = readdirSync(folder.path).filter((name) => !DIFFERENCES.some((pattern) => pattern.test(name)));
const tests = names.map((name): NodeTest => {
  const read = (file: string): Uint8Array => readFileSync(join(folder.path, name, file));
  const whole = decodeOnnxGraph(read('model.onnx'));
  // A layer norm's other outputs exist only for ONNX Runtime's backward pass.
  const graph = name.startsWith('test_layer_norm') ? { ...whole, outputs: whole.outputs.slice(0, 1) } : whole;
  const inputs = graph.inputs.map((input, index) => [input.name, decodeOnnxTensor(read(`input_${index}.pb`))] as const);
  const outputs = graph.outputs.map((_, index) => decodeOnnxTensor(read(`output_${index}.pb`)));
  return { name, graph, inputs: Object.fromEntries(inputs), outputs };
});

const isRefused = ({ graph }: NodeTest): boolean =>
  graph.nodes.some((node) => OPS[node.opType]?.refuses?.(node, graph.opset) !== undefined);

/** Returns the graph as a function of the named inputs. The others become initializers. */
function functionOf(
  { graph, inputs }: NodeTest,
  variables: readonly string[],
): (given: Record<string, tf.Tensor>) => Value[] {
  const constants = Object.entries(inputs).filter(([name]) => !variables.includes(name));
  return graphFunction({ ...graph, initializers: new Map([...graph.initializers, ...constants]) });
}

function mustBeConstant({ opType, inputs }: OnnxNode, name: string): boolean {
  return (opType === 'If' ? [0] : (OPS[opType]?.constantInputs ?? [])).some((index) => inputs[index] === name);
}

/** The relative tolerance is that of ONNX's own test runner. */
function expectOutput(actual: HostTensor | undefined, { dtype, shape, values }: OnnxTensor): void {
  expect([actual?.dtype, actual?.shape]).toEqual([dtype, shape]);
  const wrong = Array.from(values, (expected, index) => ({
    index,
    expected,
    found: actual?.values[index] ?? NaN,
  })).filter(
    ({ expected, found }) =>
      !Object.is(expected, found) && !(Math.abs(found - expected) <= 1e-6 + 1e-3 * Math.min(Math.abs(expected), 1e38)),
  );
  expect(wrong.slice(0, 3)).toEqual([]);
}

const dot = (a: ArrayLike<number>, b: ArrayLike<number>): number =>
  Array.from(a).reduce((sum, value, index) => sum + value * (b[index] ?? NaN), 0);

const checkedGradients = new Set<string>();

/** Checks the outputs, and the gradient of their weighted sum against finite differences in one random direction. */
async function checkCompiled(test: NodeTest): Promise<void> {
  const isVariable = ([name]: [string, unknown]): boolean =>
    !test.graph.nodes.some((node) => mustBeConstant(node, name));
  const inputs = Object.fromEntries(Object.entries(test.inputs).filter(isVariable));
  const floats = Object.keys(inputs).filter((name) => inputs[name]?.dtype === 'float32');
  const direction = (name: string): Float32Array => numbers(inputs[name]?.values.length ?? 0, floats.indexOf(name));
  const moved = (distance: number): Record<string, HostTensor> =>
    mapValues(inputs, (input, name) =>
      floats.includes(name)
        ? { ...input, values: direction(name).map((slope, index) => (input.values[index] ?? NaN) + distance * slope) }
        : input,
    );
  // Among a max pool's thousands of windows, a longer step would change the largest cell of several.
  const step = test.name.startsWith('test_maxpool') ? 2 ** -14 : 2 ** -9;
  // The steps are unequal, so that a jump at the input itself gives different slopes on its two sides.
  const [lower, upper] = [moved(-step), moved(2 * step)];
  const [first] = test.outputs as [OnnxTensor];
  const weights = numbers(first.values.length, 9);
  const run = functionOf(test, Object.keys(inputs));
  const withWeights = (given: Record<string, HostTensor>): Record<string, HostTensor> => ({
    ...given,
    '@weights': { dtype: 'float32', shape: first.shape, values: weights },
  });
  const isDifferentiable = first.dtype === 'float32' && first.values.length > 0 && floats.length > 0;
  const [at = {}, ...around] = await runCompiled(
    [inputs, lower, upper].map(withWeights),
    ({ '@weights': dy, ...given }) => {
      const outputs = run(given).map((value, index) => [`y${index}`, tensorOf(value)] as const);
      const xs = floats.map((name) => given[name] as tf.Tensor);
      // Adding 0 · x keeps tfjs from refusing an input that the output does not depend on.
      const loss = (): tf.Tensor =>
        tf.addN(
          [tf.mul(tensorOf(run(given)[0] as Value), dy as tf.Tensor), ...xs.map((x) => tf.mul(x, 0))].map((term) =>
            tf.sum(term),
          ),
        );
      const gradients = isDifferentiable
        ? tf
            .grads(loss)(xs)
            .map((dx, index) => [`dx${index}`, dx] as const)
        : [];
      return Object.fromEntries([...outputs, ...gradients]);
    },
  );
  test.outputs.forEach((expected, index) => expectOutput(at[`y${index}`], expected));
  if (!isDifferentiable) return;
  const [before = 0, middle = 0, after = 0] = [around[0], at, around[1]].map((result) =>
    dot(result?.['y0']?.values ?? [], weights),
  );
  const [left, right] = [(middle - before) / step, (after - middle) / (2 * step)];
  const roundingError = (2 ** -22 * Math.sqrt(dot(first.values, first.values))) / step;
  const tolerance = 0.01 * Math.abs(left + right) + roundingError + 1e-3;
  // The two slopes differ at a kink or a step, where there is no gradient to check.
  if (!(Math.abs(left - right) < tolerance)) return;
  // Large inputs move by a rounded step, and infinite ones do not move.
  const movement = (name: string): number[] =>
    Array.from(upper[name]?.values ?? [], (value, index) => value - (lower[name]?.values[index] ?? NaN) || 0);
  const change = floats.reduce((sum, name, index) => sum + dot(at[`dx${index}`]?.values ?? [], movement(name)), 0);
  const slope = change / (3 * step);
  expect(Math.abs(slope - (after - before) / (3 * step)), `the slope ${slope}`).toBeLessThan(tolerance);
  checkedGradients.add(test.name);
}

if (!hasOnnx) it('needs the Python package onnx', ({ skip }) => skip(`${python} cannot import onnx`));

describe.runIf(hasOnnx)("ONNX's node tests", () => {
  const supported = tests.filter((test) => !isRefused(test));

  it.each(supported)('$name', async (test) => {
    tf.tidy(() => {
      functionOf(
        test,
        [],
      )({}).forEach((value, index) => {
        expectOutput({ ...value, values: tensorOf(value).dataSync() }, test.outputs[index] as OnnxTensor);
      });
    });
    await checkCompiled(test);
  });

  it.each(tests.filter(isRefused))('$name is refused', (test) => {
    expect(() => functionOf(test, [])({})).toThrow(
      expect.objectContaining({ code: 'CIRCLET_BACKBONE_ONNX_UNSUPPORTED' }),
    );
  });

  it('cover every op', () => {
    const covered = new Set(supported.flatMap(({ graph }) => graph.nodes.map(({ opType }) => opType)));
    console.info(
      `${supported.length} agree, ${checkedGradients.size} with gradients; ${tests.length - supported.length} are refused`,
    );
    expect(Object.keys(OPS).filter((name) => !covered.has(name))).toEqual([]);
    expect(checkedGradients.size).toBeGreaterThan(supported.length / 2);
  });
});
