import { exitCodeOf, installForDevice } from '@circlet/tensorflow/install';
import type { Caller } from '../../caller.ts';

/**
 * Downloads TensorFlow's libraries on first use. A library caller gets a failure as an error. On the command line, a failure or Ctrl-C
 * ends the program, which has started nothing else yet.
 */
export async function ensureTensorflow(device = 'auto', caller?: Caller): Promise<void> {
  if (caller !== undefined) return installForDevice(device, caller.signal);
  const code = await exitCodeOf((interrupted) => installForDevice(device, interrupted));
  if (code !== 0) process.exit(code);
}
