import type { SelectedDevice } from './select-device.ts';

/** A decoder process decodes four images at once. */
const CORES_PER_DECODER = 4;
/** A decoder needs a fraction of this. The rest is left to the worker that it feeds. */
const MEMORY_BYTES_PER_DECODER = 2e9;
const MAX_DECODERS = 8;

/** Returns how many image-decoding processes (like DataLoader workers) fit into these cores and this memory. */
export function decodersThatFit({ cores, memoryBytes }: Pick<SelectedDevice, 'cores' | 'memoryBytes'>): number {
  const byMemory = Math.floor(memoryBytes / MEMORY_BYTES_PER_DECODER);
  return Math.max(1, Math.min(MAX_DECODERS, Math.ceil(cores / CORES_PER_DECODER), byMemory));
}

/** Returns a training worker's default. Training on a CPU is slower than one decoder, and needs the cores itself. */
export function defaultDecoders(device: SelectedDevice | undefined): number {
  return device?.gpu == null ? 1 : decodersThatFit(device);
}
