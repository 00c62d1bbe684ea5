/** Hosts that are examined together. */
export const MAX_HOSTS = 256;

/** Of what a guest says: ZeroMQ refuses more before it is read. */
export const MAX_GUEST_BYTES = 65_536;

/** Of what the first host says: its verdict has what each of the others has found wrong, under that host's name. */
export const MAX_VERDICT_BYTES: number = 2 * MAX_HOSTS * MAX_GUEST_BYTES;

/** Of what comes to be answered at once, to measure the way: none that a doctor sends comes near. */
export const MAX_ECHO_BYTES = 2_097_152;
