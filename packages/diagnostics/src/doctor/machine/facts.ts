import { readFileSync } from 'node:fs';
import { availableParallelism, cpus, loadavg, totalmem } from 'node:os';
import { type CgroupLimits, cgroupLimits, processorFlags } from '@circlet/tensorflow/hardware';
import { capability, version } from 'zeromq';
import type { ClockFacts } from './clock-watch.ts';
import { type FolderFacts, folderFacts } from './folder.ts';

/**
 * The properties of this machine that can be read without running a test. A value is null if the system does not report
 * it.
 */
export interface MachineFacts {
  readonly node: string;
  readonly platform: NodeJS.Platform;
  readonly arch: string;
  readonly processor: string;
  /** The CPU's flags as in /proc/cpuinfo, or an empty string if they cannot be read. */
  readonly processorFlags: string;
  readonly cores: number;
  /** The one-minute load average. */
  readonly load: number;
  readonly limits: CgroupLimits;
  readonly memoryBytes: number;
  /** The memory that a new process could allocate. */
  readonly availableBytes: number;
  readonly openFiles: number | null;
  readonly cache: FolderFacts;
  readonly runs: FolderFacts;
  readonly zeromq: { readonly version: string; readonly hasCurve: boolean };
  readonly clock: ClockFacts;
}

export interface MachineFactsOptions {
  readonly cache: string;
  readonly runs: string;
  readonly clock: ClockFacts;
}

export function machineFacts({ cache, runs, clock }: MachineFactsOptions): MachineFacts {
  return {
    node: process.version,
    platform: process.platform,
    arch: process.arch,
    processor: cpus()[0]?.model ?? 'unknown',
    processorFlags: [...(processorFlags() ?? [])].join(' '),
    cores: availableParallelism(),
    load: loadavg()[0] ?? 0,
    limits: cgroupLimits(),
    memoryBytes: totalmem(),
    availableBytes: process.availableMemory(),
    openFiles: openFiles(),
    cache: folderFacts(cache),
    runs: folderFacts(runs),
    zeromq: { version, hasCurve: capability.curve === true },
    clock,
  };
}

/** Reads the limit of open files. Node raises it to the hard limit at startup, and the workers inherit that. */
function openFiles(): number | null {
  try {
    const limit = /^Max open files\s+(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1];
    return limit === undefined ? null : limit === 'unlimited' ? Infinity : Number(limit);
  } catch {
    return null;
  }
}
