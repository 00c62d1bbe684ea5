import '../index.ts';

export { type OnnxNetwork, onnxNetwork, type OnnxNetworkOptions } from './network.ts';
// Released programs import these from here.
export {
  CHANNELS_LAST,
  graphFunction,
  MAX_GRAPH_CONSTANT_VALUES,
  nodesFor,
  type OnnxAttribute,
  type OnnxGraph,
  type OnnxNode,
  type OnnxTensor,
  type OnnxType,
  onnxWeights,
  planGraph,
  tensorOf,
  type Value,
  valueOf,
} from '@circlet/onnx';
