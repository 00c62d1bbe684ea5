/**
 * The maximum size of the coordinator's failover state, which takes about 850 bytes per worker plus the recipe.
 * Exceeding it raises `CIRCLET_COORDINATOR_STATE_DAMAGED`.
 */
export const MAX_COORDINATOR_STATE_BYTES: number = 64 * 2 ** 20;
