// IPython interrupts the command of a `!` cell with Ctrl-C, and kills it half a second later, before a step can be
// saved. So that process only stands in for the command, which runs in its child and outlives it.
import { once } from 'node:events';
import { constants } from 'node:os';
import { spawnNode } from '@circlet/common/internal';
import { HAS_SIGNALS } from '@circlet/common/system';
import { ancestorsOf, hostProcessTree } from './process-tree.ts';

/** In a notebook's cell, runs the command in a child and returns its exit code. Returns null if this process is to run it. */
export async function runBehindCell(): Promise<number | null> {
  if (process.env['JPY_PARENT_PID'] === undefined || !process.stdout.isTTY || !HAS_SIGNALS) return null;
  if (process.channel !== undefined) {
    // This is the child, for which the end of its parent is a closed terminal.
    process.once('disconnect', () => process.kill(process.pid, 'SIGHUP'));
    process.channel.unref();
    return null;
  }
  // npx and Nx stand in for the command already.
  if (ancestorsOf(hostProcessTree(), process.ppid).length > 0) return null;
  const child = spawnNode(process.argv.slice(1), { stdio: ['inherit', 'inherit', 'inherit', 'ipc'] });
  process.on('SIGINT', () => child.kill('SIGINT'));
  const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
  return code ?? 128 + constants.signals[signal];
}
