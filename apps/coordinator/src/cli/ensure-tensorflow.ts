import { exitCodeOf, installForDevice } from '@circlet/tensorflow/install';

/**
 * Downloads TensorFlow's libraries on first use. With a signal, the caller decides about interruptions and gets the error. Without
 * one, Ctrl-C or a failure ends the program, which has started nothing else yet.
 */
export async function ensureTensorflow(device = 'auto', signal?: AbortSignal): Promise<void> {
  if (signal !== undefined) return installForDevice(device, signal);
  const code = await exitCodeOf((interrupted) => installForDevice(device, interrupted));
  if (code !== 0) process.exit(code);
}
