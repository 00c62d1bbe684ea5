// This entry point reads and writes ONNX's messages. It does not load tfjs.
export { onnx } from '../../generated/onnx.js';
export { MAX_TENSOR_RANK } from '../limits.ts';
export { decodeModel, decodeOnnxGraph, decodeOnnxTensor, graphOf } from './decode-model.ts';
export { nodesOf, renameTensor, separateWeights, tensorsOf, toFloat32 } from './edit-graph.ts';
export { externalBytes } from './external-data.ts';
export { type GraphProto, type ModelProto } from './model-proto.ts';
export { float, FLOAT, floatTensor, int64Tensor, integer, integers, type OnnxAttribute } from './onnx-parts.ts';
export { isConstantTensor, recordedKeys, RENAMED, type StateDictKey, stateDictKeys } from './state-dict-keys.ts';
export { decodeTensor, hasValues, shapeOf } from './tensor-proto.ts';
