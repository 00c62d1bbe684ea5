/**
 * The maximum size of the `gradients.json` that figures are drawn from. Exceeding it raises
 * `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_GRADIENTS_BYTES: number = 4 * 2 ** 20;
