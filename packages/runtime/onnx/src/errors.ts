import { BackboneError } from '@circlet/common/errors';

/** An ONNX graph cannot run: it is damaged, or does not fit the input's size. */
export class OnnxGraphError extends BackboneError {
  readonly code = 'CIRCLET_BACKBONE_ONNX_GRAPH';

  constructor(problem: string, options?: ErrorOptions) {
    super(
      `The ONNX graph cannot run: ${problem}. Use the image size that it was exported for, or export it again`,
      options,
    );
  }
}

/** An ONNX graph uses ops, or forms of them, that the interpreter lacks. */
export class OnnxUnsupportedError extends BackboneError {
  readonly code = 'CIRCLET_BACKBONE_ONNX_UNSUPPORTED';

  constructor(ops: readonly string[]) {
    super(
      `The ONNX graph uses what Circlet cannot train: ${ops.join(', ')}. Choose an output before these nodes, or replace those layers and export the model again, after model.eval(), unquantized and without a runtime's optimizations`,
    );
  }
}
