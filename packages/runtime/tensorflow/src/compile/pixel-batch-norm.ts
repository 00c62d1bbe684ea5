import { numElements } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import type { GraphNode } from './graph.ts';
import { BATCH_NORM_MAPS } from './precision.ts';

interface Tracer {
  reshape(node: GraphNode, shape: readonly number[]): GraphNode;
  runUncast(type: string, attributes: readonly OpAttribute[], inputs: GraphNode[], numOutputs: number): GraphNode[];
}

/**
 * Adds a batch norm op that takes each pixel for an image of its own, which changes no statistic.
 *
 * oneDNN visits all pixels of an image for one vector of channels, and writes fp32 past the cache. With AVX2, such a write
 * fills half a cache line, and is slow unless the other half follows at once. Images of one pixel are written in order.
 */
export function runOnPixels(
  tracer: Tracer,
  type: string,
  attributes: readonly OpAttribute[],
  inputs: readonly GraphNode[],
  numOutputs: number,
): GraphNode[] {
  const { shape } = inputs[0] as GraphNode;
  const pixelsShape = [numElements(shape.slice(0, -1)), 1, 1, ...shape.slice(-1)];
  const isMap = (position: number): boolean => BATCH_NORM_MAPS[type]?.includes(position) === true;
  const operands = inputs.map((node, position) => (isMap(position) ? tracer.reshape(node, pixelsShape) : node));
  const [pixels, ...vectors] = tracer.runUncast(type, attributes, operands, numOutputs);
  return [tracer.reshape(pixels as GraphNode, shape), ...vectors];
}
