/**
 * The maximum size of an exported `model.json`. That of IResNet200 takes 0.5 MB. Exceeding it raises
 * `CIRCLET_EMBEDDER_MODEL`.
 */
export const MAX_MODEL_BYTES: number = 64 * 2 ** 20;

/**
 * The maximum height × width of an exported model's input, such as 2,048 × 2,048. Exceeding it raises
 * `CIRCLET_EMBEDDER_MODEL`.
 */
export const MAX_INPUT_PIXELS: number = 2 ** 22;
