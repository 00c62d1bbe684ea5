/**
 * The maximum number of nodes that `circlet doctor` examines together. Exceeding it raises `CIRCLET_COORDINATOR_USAGE`.
 */
export const MAX_HOSTS = 256;

/**
 * The maximum size of a message that `circlet doctor` sends to the first node, or of its reply to a network probe. A
 * larger one closes the connection.
 */
export const MAX_GUEST_BYTES = 65_536;

/**
 * The maximum size of the combined findings that `circlet doctor` sends from the first node. Exceeding it raises
 * `CIRCLET_COORDINATOR_PEER_UNREACHABLE`.
 */
export const MAX_VERDICT_BYTES: number = 2 * MAX_HOSTS * MAX_GUEST_BYTES;

/** The maximum size of a network probe that `circlet doctor` answers. A larger one closes the connection. */
export const MAX_ECHO_BYTES = 2_097_152;

/**
 * `doctor --port-range` tests a quarter of the range on each host, up to this many ports, evenly spread from the first
 * to the last. The other ports stay free for jobs.
 */
export const MAX_TESTED_PORTS = 32;
