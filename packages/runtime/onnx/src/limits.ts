/**
 * The maximum number of dimensions of a tensor. Exceeding it raises `CIRCLET_WEIGHTS_FORMAT` or
 * `CIRCLET_WEIGHTS_UNSUPPORTED`.
 */
export const MAX_TENSOR_RANK = 16;

/**
 * The maximum number of protobuf fields in an ONNX file. A node has about twenty. Exceeding it raises
 * `CIRCLET_WEIGHTS_FORMAT`.
 */
export const MAX_ONNX_FIELDS: number = 2 ** 22;
