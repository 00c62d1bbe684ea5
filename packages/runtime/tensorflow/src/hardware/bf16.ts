import { processorFlags } from './cpu-flags.ts';
import type { Gpu } from './nvidia-smi.ts';

/** Ampere is the first generation of NVIDIA GPUs with bf16 and TF32 arithmetic. */
const AMPERE = 8;

/** Whether a GPU of this compute capability has bf16 arithmetic. The same GPUs have TF32. */
export function gpuHasBf16(capability: number | null): boolean {
  return capability !== null && capability >= AMPERE;
}

/** Whether an x86 CPU with these flags of /proc/cpuinfo has bf16 arithmetic. AVX512F alone does not provide it. */
export function x86HasBf16(flags: ReadonlySet<string> | null): boolean {
  return flags !== null && (flags.has('avx512_bf16') || flags.has('amx_bf16'));
}

/** Whether this CPU computes in bf16. An arm64 CPU never counts, because bf16 is unmeasured there (docs/contribute/design-notes.md#mixed-precision). */
export function processorHasBf16(arch: string = process.arch): boolean {
  return arch === 'x64' && x86HasBf16(processorFlags());
}

/** Whether all of these GPUs compute in bf16, or the CPU does when the list is empty. `precision: auto` is bf16 exactly then. */
export function hasNativeBf16(gpus: readonly Pick<Gpu, 'capability'>[]): boolean {
  return gpus.length === 0 ? processorHasBf16() : gpus.every(({ capability }) => gpuHasBf16(capability));
}
