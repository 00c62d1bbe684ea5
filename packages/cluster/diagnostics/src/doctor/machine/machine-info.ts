import { availableParallelism, cpus, loadavg, totalmem } from 'node:os';
import { availableMemory, type ResourceLimit, resourceLimits } from '@circlet/common/system';
import { type CgroupLimits, cgroupLimits, processorFlags } from '@circlet/tensorflow/hardware';
import { capability, version } from 'zeromq';
import type { ClockDrift } from './clock-watch.ts';
import { type FolderInfo, folderInfo, runsFolderInfo } from './folder.ts';

/** The properties of this machine that can be read without a test. A value is null if the system does not report it. */
export interface MachineInfo {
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
  /** A process may have at most this many files open. */
  readonly openFiles: number | null;
  /** The other limits that a scheduler or a login has set. */
  readonly resourceLimits?: readonly ResourceLimit[];
  /** Circlet's cache folder, and the folder in which training runs are saved. */
  readonly cache: FolderInfo;
  readonly runs: FolderInfo;
  readonly zeromq: { readonly version: string; readonly hasCurve: boolean };
  readonly clock: ClockDrift;
}

export function machineInfo({ cache, runs, clock }: { cache: string; runs: string; clock: ClockDrift }): MachineInfo {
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
    availableBytes: availableMemory(),
    // Node raises this limit to the hard limit at startup, and the workers inherit that.
    openFiles: resourceLimits().find(({ name }) => name === 'ulimit -n')?.value ?? null,
    resourceLimits: resourceLimits().filter(({ name }) => name !== 'ulimit -n'),
    cache: folderInfo(cache),
    runs: runsFolderInfo(runs),
    zeromq: { version, hasCurve: capability.curve === true },
    clock,
  };
}
