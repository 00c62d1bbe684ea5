export { blocksOf, checkpointedSteps } from './blocks.ts';
export { assertActivation, defaultOutput, linearNode, poolingNodes } from './embedding-output.ts';
export { OnnxGraphError } from './errors.ts';
export { withBatchSize } from './fixed-batch.ts';
export { fuse } from './fuse.ts';
export {
  dependentsOf,
  MAX_GRAPH_CONSTANT_VALUES,
  nodesFor,
  type OnnxGraph,
  type OnnxNode,
  type OnnxTensor,
  producersOf,
} from './graph.ts';
export { imagePart, inputRange, type InputRange } from './image-input.ts';
export { attribute } from './op.ts';
export { type Plan, planGraph, type TensorType } from './plan.ts';
export { graphFunction, runPlan } from './run-graph.ts';
export { type AxisOrder, CHANNELS_LAST, identityOrder, tensorOf, transposed, type Value, valueOf } from './value.ts';
export { type OnnxWeight, onnxWeights } from './weights.ts';
