import type { SelectedDevice } from './select-device.ts';

/** A decoder process uses one core, or up to four for large photos. Training needs the other cores. */
const DECODERS_PER_CORE = 3 / 4;
/** The memory budgeted for each decoder. It uses a fraction, and the rest is left to the training process. */
const MEMORY_BYTES_PER_DECODER = 2e9;
const MAX_DECODERS = 16;

/** Returns how many image-decoding processes (like DataLoader workers) fit into these cores and this memory. */
export function decodersThatFit({ cores, memoryBytes }: Pick<SelectedDevice, 'cores' | 'memoryBytes'>): number {
  const byMemory = Math.floor(memoryBytes / MEMORY_BYTES_PER_DECODER);
  return Math.max(1, Math.min(MAX_DECODERS, Math.floor(cores * DECODERS_PER_CORE), byMemory));
}

/** Returns a training process's default number of decoders. On a CPU one keeps up, and training needs the cores. */
export function defaultDecoders(device: SelectedDevice | undefined): number {
  return device?.gpu == null ? 1 : decodersThatFit(device);
}
