import type { onnx } from '../../generated/onnx.js';

/** The protobuf messages of an ONNX file. They keep what the interpreter's graph loses, so they can be written again. */
export type ModelProto = onnx.ModelProto.$Properties & { graph: GraphProto };
export type GraphProto = onnx.GraphProto.$Properties &
  Required<Pick<onnx.GraphProto, 'node' | 'initializer' | 'input' | 'output'>>;
