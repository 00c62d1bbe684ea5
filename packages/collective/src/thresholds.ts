// A collective op chooses its path by these sizes. Tests lower them, so that small buffers take the paths of large ones.

/** With up to this many hosts, no algorithm takes fewer hops than a ring. */
export const MAX_RING_HOSTS = 3;

/** Each frame has a fixed cost, so a ring's many steps pay off only if they fill whole frames. */
export const MIN_RING_STEP_BYTES = 2_097_152;

/** Sending and adding this many bytes costs less than the hops of a reduce-scatter. */
export const MAX_GATHERED_BYTES = 131_072;

/** A ring's window has at least this size, which keeps a 10 Gb/s link with 6 ms delay busy. */
export const MIN_WINDOW_BYTES = 8_388_608;

/** Copying this many bytes takes 60 µs, as long as a message takes from one rank to the next. */
export const BYTES_COPIED_IN_A_HOP = 524_288;

/** A smaller payload takes less time to merge than to hand to a thread. */
export const ON_THREAD_FROM_BYTES = 262_144;
