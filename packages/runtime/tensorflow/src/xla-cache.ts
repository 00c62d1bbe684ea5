import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statfsSync, statSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { cacheFolder } from '@circlet/common';
import { HAS_UTF8_ENVIRONMENT } from '@circlet/common/system';
import { makeFolder, probeFolder, warnOfCache } from '@circlet/common/internal/folders';
import { ageOfMs } from '@circlet/common/internal/clocks';
import protobuf from 'protobufjs/minimal.js';
import { processorFlags } from './hardware/cpu-flags.ts';
import type { Gpu } from './hardware/nvidia-smi.ts';
import { tryOr } from './try-or.ts';

/** XLA fails the step if it cannot write, so the cache needs far more free space than the megabytes of one program. */
const MIN_FREE_BYTES = 256 * 2 ** 20;
/** A network needs up to some hundred entries. Beyond these limits, the oldest ones are removed, because each start reads all. */
const MAX_ENTRIES = 4_000;
const MAX_BYTES = 256 * 2 ** 20;
/** A temporary file of this age was left by a process that was killed. */
const ABANDONED_MS = 3_600_000;

/** What decides the code that XLA compiles for a GPU. The keys of its cache cover none of it. */
interface GpuTarget extends Pick<Gpu, 'name' | 'capability'> {
  readonly tf32: boolean;
  /** The folder with TensorFlow's libraries, beside which its cuDNN and compiler lie. */
  readonly directory: string;
}

/**
 * Makes XLA store the kernels that it compiles in the user's cache, so that later runs start faster. It must be
 * called before XLA's first compilation, and does nothing if the user has named a cache folder in TF_XLA_FLAGS.
 *
 * @param gpu - The GPU of this process. Without it, only code for the CPU is kept.
 */
export function enableXlaCache(version: string, cache: string = cacheFolder(), gpu?: GpuTarget): void {
  const flags = process.env['TF_XLA_FLAGS'] ?? '';
  if (flags.includes('tf_xla_persistent_cache_directory')) return;
  // Hosts may share the cache, but machine code is specific to a CPU model.
  const cpuDescription = [cpus()[0]?.model, ...(processorFlags() ?? [])].join(' ');
  const description = gpu === undefined ? cpuDescription : `${cpuDescription} ${describeGpu(gpu)}`;
  const hash = createHash('sha256').update(description).digest('hex').slice(0, 12);
  // The folder is named after the fused loops that XLA compiles.
  const directory = join(cache, 'tensorflow', `loops-${version}-${process.arch}-${hash}`);
  // TF_XLA_FLAGS is split at whitespace. If environment variables are not UTF-8, only printable ASCII is safe.
  const unsafeCharacter = HAS_UTF8_ENVIRONMENT ? /\s/ : /[^!-~]/;
  if (unsafeCharacter.test(directory)) return;
  const fault = writeFault(directory);
  if (fault !== null) warnOfCache(fault);
  if (!prune(directory)) return;
  const own = [
    // The kernels of earlier runs still save time.
    ...(fault === null ? [] : ['--tf_xla_persistent_cache_read_only=true']),
    `--tf_xla_persistent_cache_device_types=${gpu === undefined ? 'CPU' : 'CPU,GPU'}`,
    `--tf_xla_persistent_cache_directory=${directory}`,
  ];
  process.env['TF_XLA_FLAGS'] = [flags, ...own].join(' ').trim();
}

function describeGpu({ name, capability, tf32, directory }: GpuTarget): string {
  const driver = tryOr(() => readFileSync('/proc/driver/nvidia/version', 'utf8'), '');
  const settings = ['XLA_FLAGS', 'TF_XLA_FLAGS', 'LD_LIBRARY_PATH', 'TF_DETERMINISTIC_OPS'].map(
    (one) => process.env[one],
  );
  return JSON.stringify([name, capability, tf32, directory, driver, settings]);
}

/** Creates the folder, and returns why XLA could not write to it, or null. */
function writeFault(directory: string): Error | null {
  try {
    makeFolder(directory);
    const { bavail, bsize } = statfsSync(directory);
    return probeFolder(directory) ?? (bavail * bsize < MIN_FREE_BYTES ? new Error('its disk is nearly full') : null);
  } catch (error) {
    return error as Error;
  }
}

/** Removes old and truncated entries. It returns false if the folder cannot be used. */
function prune(directory: string): boolean {
  try {
    const entries = readdirSync(directory).map((name) => {
      const file = join(directory, name);
      // The temporary files of other processes come and go.
      const { mtimeMs: modifiedMs = 0, size = 0 } = statSync(file, { throwIfNoEntry: false }) ?? {};
      return { file, isWritten: name.endsWith('.pb'), modifiedMs, size };
    });
    const written = entries.filter(({ isWritten }) => isWritten).sort((a, b) => b.modifiedMs - a.modifiedMs);
    let bytes = 0;
    const numKept = written.slice(0, MAX_ENTRIES).filter(({ size }) => (bytes += size) <= MAX_BYTES).length;
    const stale = [
      ...entries.filter(({ isWritten, modifiedMs }) => !isWritten && ageOfMs(modifiedMs) > ABANDONED_MS),
      ...written.slice(numKept),
      ...written.slice(0, numKept).filter(({ file }) => !isCompleteMessage(readFileSync(file))),
    ];
    stale.forEach(({ file }) => rmSync(file, { force: true }));
    return true;
  } catch {
    // An entry cannot be read or removed. XLA then compiles without the cache.
    return false;
  }
}

/** Whether the bytes are a complete protobuf message. A file that a power failure has truncated is not. */
export function isCompleteMessage(bytes: Uint8Array): boolean {
  const reader = protobuf.Reader.create(bytes);
  try {
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      const [fieldNumber, wireType] = [tag >>> 3, tag & 7];
      // XLA's entries have only integers (0) and length-delimited fields (2), and no field has the number 0.
      if (fieldNumber === 0 || (wireType !== 0 && wireType !== 2)) return false;
      reader.skipType(wireType);
    }
  } catch {
    return false;
  }
  return bytes.length > 0;
}
