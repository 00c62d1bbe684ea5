/**
 * The maximum size of a PyTorch or ONNX file. A class head for a million identities takes 2 GB. Exceeding it raises
 * `CIRCLET_WEIGHTS_FORMAT`.
 */
export const MAX_WEIGHTS_BYTES: number = 8 * 2 ** 30;

/**
 * The maximum number of tensors in a weights file. IResNet200 has 1,300 without its optimizer state. Exceeding it
 * raises `CIRCLET_WEIGHTS_FORMAT`.
 */
export const MAX_WEIGHTS_TENSORS = 65_536;

/**
 * The maximum total number of elements in a weights file's tensors, which may share storage and are loaded as float32.
 * Class weights that are not read do not count. Exceeding it raises `CIRCLET_WEIGHTS_FORMAT`.
 */
export const MAX_WEIGHTS_VALUES: number = 2 ** 30;

/**
 * The maximum size of the pickle in a PyTorch file, which takes about 100 bytes per tensor. Exceeding it raises
 * `CIRCLET_WEIGHTS_FORMAT`.
 */
export const MAX_WEIGHTS_PICKLE_BYTES: number = 64 * 2 ** 20;

/**
 * The maximum size of an ONNX file or SavedModel, which protobuf sets. Exceeding it raises `CIRCLET_WEIGHTS_FORMAT` on
 * import and `CIRCLET_WEIGHTS_WRITE` on export.
 */
export const MAX_PROTOBUF_BYTES: number = 2 ** 31 - 1;
