import * as tf from '@tensorflow/tfjs';
import { afterEach, beforeEach, onTestFinished, vi } from 'vitest';

/** Returns an array that holds what the running test has passed to `console.warn`. */
export function recordWarnings(): string[] {
  tf.env().set('PROD', true); // tfjs would otherwise warn that tfjs-node is faster.
  const warnings: string[] = [];
  beforeEach(() => {
    warnings.length = 0;
    vi.spyOn(console, 'warn').mockImplementation((text: string) => warnings.push(text));
  });
  afterEach(() => vi.restoreAllMocks());
  return warnings;
}

/** Computes on the cpu backend under another name, as a stand-in for a device whose tensors must not be read. */
export async function useDevice(name = 'device'): Promise<void> {
  if (tf.findBackendFactory(name) === null) {
    const cpu = tf.backend();
    tf.registerBackend(name, () => Object.assign(Object.create(cpu) as typeof cpu, { dispose: () => undefined }));
    tf.copyRegisteredKernels('cpu', name);
  }
  await tf.setBackend(name);
  onTestFinished(async () => void (await tf.setBackend('cpu')));
}
