/**
 * Kills this process with a signal. `process.exit` could hang, because it joins libuv's threads, which may be blocked
 * in TensorFlow.
 */
export function killSelf(signal: NodeJS.Signals): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}
