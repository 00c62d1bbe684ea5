import { DT } from '../dtypes.ts';
import type { TensorValues } from '../native-binding.ts';
import { type Graph, type GraphNode, typeAttribute } from './graph.ts';

/** A constant with at least this many equal elements becomes a Fill op. */
const MIN_FILL_ELEMENTS = 64;

/**
 * Replaces a regular constant with the op that generates it, so that the graph need not store its values. tfjs computes
 * `tf.zeros`, `tf.fill`, `tf.range` and `tf.eye` in JavaScript. Ranges and identity matrices are replaced only if they
 * are too large to store.
 *
 * @returns The op's output, or null if the values follow none of these patterns.
 */
export function generatedConstant(
  graph: Graph,
  shape: readonly number[],
  dtype: number,
  values: TensorValues,
  isLarge: boolean,
): GraphNode | null {
  if (dtype === DT.STRING || dtype === DT.COMPLEX64 || values.length < MIN_FILL_ELEMENTS) {
    return null;
  }
  const numbers = values as readonly number[];
  const scalar = (value: number) => graph.constant([], dtype, [value]);
  if (numbers.every((value) => value === numbers[0])) {
    return fill(graph, shape, dtype, scalar(numbers[0] as number));
  }
  if (!isLarge || (dtype !== DT.FLOAT && dtype !== DT.INT32)) {
    return null;
  }
  if (shape.length === 1 && isRange(numbers)) {
    const [start, next] = [numbers[0] as number, numbers[1] as number];
    const step = next - start;
    const inputs = [scalar(start), scalar(start + step * numbers.length), scalar(step)];
    return graph.add1('Range', inputs, [typeAttribute('Tidx', dtype)]);
  }
  if (shape.length === 2 && shape[0] === shape[1] && isIdentity(numbers, shape[0] as number)) {
    const diagonal = fill(graph, [shape[0] as number], dtype, scalar(1));
    return graph.add1('MatrixDiag', [diagonal], [typeAttribute('T', dtype)]);
  }
  return null;
}

function fill(graph: Graph, shape: readonly number[], dtype: number, value: GraphNode): GraphNode {
  const dims = graph.constant([shape.length], DT.INT32, Int32Array.from(shape));
  return graph.add1('Fill', [dims, value], [typeAttribute('T', dtype), typeAttribute('index_type', DT.INT32)]);
}

/** Only integer steps count, because TensorFlow adds the steps up, and fractions would round differently. */
function isRange(values: readonly number[]): boolean {
  const start = values[0] as number;
  const step = (values[1] as number) - start;
  // Float32 represents integers exactly only up to 2^24.
  if (!Number.isInteger(start) || !Number.isInteger(step) || Math.abs(start + step * values.length) > 2 ** 24) {
    return false;
  }
  return values.every((value, index) => value === start + index * step);
}

function isIdentity(values: readonly number[], size: number): boolean {
  return values.every((value, index) => value === (index % (size + 1) === 0 ? 1 : 0));
}
