/**
 * How a job protects its network traffic: the control messages between workers and the coordinator, and the tensor data
 * between ranks. CURVE and PLAIN are ZeroMQ's public-key and password mechanisms.
 *
 * - `plain` checks nothing. Use it on one host or on a private network.
 * - `authenticated` encrypts control messages (CURVE), accepts data connections only from the job's workers (PLAIN),
 *   and authenticates the tensor data. Others can read it but not change it.
 * - `encrypted` encrypts both control messages (CURVE) and tensor data (AES-256).
 */
export type SecurityMode = (typeof SECURITY_MODES)[number];

export const SECURITY_MODES = ['plain', 'authenticated', 'encrypted'] as const;
