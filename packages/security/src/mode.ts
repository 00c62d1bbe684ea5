/**
 * How a job protects its network traffic.
 *
 * - `plain` checks nothing. Use it on one host or on a private network.
 * - `authenticated` encrypts control messages (CURVE), accepts data connections only from members (PLAIN), and
 * authenticates frames. Others can read the frames but not change them.
 * - `encrypted` encrypts both control messages (CURVE) and frames (AES-256).
 */
export type SecurityMode = (typeof SECURITY_MODES)[number];

export const SECURITY_MODES = ['plain', 'authenticated', 'encrypted'] as const;

/** Whether a host, as written in `tcp://HOST:PORT` or --metrics-host, can only be reached from this machine. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|::1|\[::1\]|lo)$/i.test(host);
}
