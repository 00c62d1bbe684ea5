import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { readOrEmpty } from '@circlet/common/internal';

/** The resources of a process, read from Linux's /proc. */
export interface ProcessUsage {
  readonly residentBytes: number;
  readonly descriptors: number;
  /** How many of the descriptors are sockets. */
  readonly sockets: number;
  readonly threads: number;
}

/** Reads a process's resources, or returns null if it has exited. */
export function readUsage(pid: number): ProcessUsage | null {
  try {
    const status = readFileSync(`/proc/${pid}/status`, 'latin1');
    const number = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0);
    const targets = readdirSync(`/proc/${pid}/fd`).map((descriptor) => targetOf(`/proc/${pid}/fd/${descriptor}`));
    return {
      residentBytes: 1024 * number('VmRSS'),
      descriptors: targets.length,
      sockets: targets.filter((target) => target.startsWith('socket:')).length,
      threads: number('Threads'),
    };
  } catch {
    return null;
  }
}

/** The process id of the parent, or null if the process has ended. */
export function parentOf(pid: number): number | null {
  const parent = /^PPid:\s+(\d+)/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1];
  return parent === undefined ? null : Number(parent);
}

/** Returns a worker's slot, the local index that it keeps across restarts, or null if the process is no live worker. */
export function slotOf(pid: number): number | null {
  const slot = /worker\/dist\/main\.js\0join\0.*--slot\0(\d+)/s.exec(readOrEmpty(`/proc/${pid}/cmdline`))?.[1];
  return slot === undefined ? null : Number(slot);
}

/** Lists the live processes whose environment contains `mark`, with their command lines. */
export function processesWith(mark: string): { readonly pid: number; readonly command: string }[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .flatMap((name) => {
      if (hasEnded(Number(name)) || !readOrEmpty(`/proc/${name}/environ`).includes(mark)) return [];
      return [{ pid: Number(name), command: readOrEmpty(`/proc/${name}/cmdline`).split('\0').join(' ').trim() }];
    });
}

export function hasEnded(pid: number): boolean {
  // The file reads "pid (name) state …", where the state Z means zombie and X means dead.
  return /^$|\) [ZX] /.test(readOrEmpty(`/proc/${pid}/stat`));
}

/** Sends a signal, and returns whether the process existed. */
export function sendSignal(pid: number, signal: NodeJS.Signals): boolean {
  try {
    process.kill(pid, signal);
    return true;
  } catch {
    return false;
  }
}

/** Returns a symbolic link's target, or an empty string if the link has disappeared. */
export function targetOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}
