import { readFileSync } from 'node:fs';

/** Linux reports times in these ticks on every architecture that Node supports. */
const TICKS_PER_SECOND = 100;

/** Returns the user and system CPU time that these running processes have used so far, with all their threads. */
export function cpuSecondsOf(processIds: readonly number[]): number {
  return processIds.reduce((sum, pid) => {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The fields after the program's name begin with the third, and the times are the 14th and 15th (proc(5)).
    const [user, system] = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 13);
    return sum + (Number(user) + Number(system)) / TICKS_PER_SECOND;
  }, 0);
}
