import type { SelectedDevice } from './select-device.ts';

/** A decoder process decodes four images at once. */
const CORES_PER_DECODER = 4;
/** A decoder needs a fraction of this. The rest is left to the worker that it feeds. */
const MEMORY_BYTES_PER_DECODER = 2e9;
const MAX_DECODERS = 8;

/** Returns how many decoder processes this share of a host can run. */
export function decodersThatFit({ cores, memoryBytes }: Pick<SelectedDevice, 'cores' | 'memoryBytes'>): number {
  const byMemory = Math.floor(memoryBytes / MEMORY_BYTES_PER_DECODER);
  return Math.max(1, Math.min(MAX_DECODERS, Math.ceil(cores / CORES_PER_DECODER), byMemory));
}

/** Returns the default for a training worker. One decoder outruns a CPU, which needs its cores for the network. */
export function defaultDecoders(device: SelectedDevice | undefined): number {
  return device?.gpu == null ? 1 : decodersThatFit(device);
}
