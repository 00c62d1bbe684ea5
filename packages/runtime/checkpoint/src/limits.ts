/**
 * The maximum size of a safetensors header. A network of 3,000 tensors needs 400 kB. Exceeding it raises
 * `CIRCLET_CHECKPOINT_DAMAGED`.
 */
export const MAX_HEADER_BYTES: number = 16 * 2 ** 20;

/**
 * The maximum size of a checkpoint's `state.json`, which holds the recipe and the sampler and RNG state in about 5 kB.
 * Exceeding it raises `CIRCLET_CHECKPOINT_DAMAGED`.
 */
export const MAX_STATE_BYTES: number = 2 ** 20;

/** The maximum nesting depth of a checkpoint's `state.json`. Exceeding it raises `CIRCLET_CHECKPOINT_DAMAGED`. */
export const MAX_STATE_DEPTH = 32;

/**
 * The maximum size of the file `latest` in a checkpoint folder. A larger file is ignored, and the checkpoint with the
 * highest step is used.
 */
export const MAX_POINTER_BYTES = 256;
