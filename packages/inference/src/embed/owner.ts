import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { isAlive } from '@circlet/common';
import { fieldsOf } from './about.ts';

/** The process that writes an output. Process ids are reused, so its start time identifies it too. */
export interface Owner {
  readonly host: string;
  readonly process: number;
  /** The start time in clock ticks since boot, or null if the system does not report it. */
  readonly began: string | null;
}

export function thisOwner(): Owner {
  return { host: hostname(), process: process.pid, began: startTimeOf(process.pid) };
}

/** Returns the id of another process on this host that is writing the output, or null. */
export function otherOwner(written: unknown): number | null {
  const { host, process: id, began } = fieldsOf(written);
  if (host !== hostname() || typeof id !== 'number' || id === process.pid) return null;
  if (!isAlive(id)) return null;
  return began === null || began === startTimeOf(id) ? id : null;
}

/** Returns a process's start time on Linux. It is null elsewhere, and for a zombie. */
function startTimeOf(id: number): string | null {
  try {
    // The fields follow the command's name, which is in parentheses and may contain any character.
    const fields = readFileSync(`/proc/${id}/stat`, 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ');
    return fields[0] === 'Z' ? null : (fields[19] ?? null);
  } catch {
    return null;
  }
}
