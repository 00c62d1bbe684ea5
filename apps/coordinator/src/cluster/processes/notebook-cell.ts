// When a cell is interrupted, IPython and Python's `subprocess` kill its command within half a second, before a step can be
// saved. So that process only stands in for the command, which runs in its child and outlives it.
import { once } from 'node:events';
import { constants } from 'node:os';
import { onStopSignals } from '@circlet/common';
import { spawnNode } from '@circlet/common/internal';
import { HAS_SIGNALS } from '@circlet/common/system';
import { ancestorsOf, hostProcessTree } from './process-tree.ts';

/** In a notebook's cell, runs a command that trains in a child, and returns its exit code. Returns null if this process is to run it. */
export async function runBehindCell(trains: boolean): Promise<number | null> {
  if (process.env['JPY_PARENT_PID'] === undefined || !HAS_SIGNALS) return null;
  // npx and Nx stand in for the command already.
  if (trains && process.send === undefined && ancestorsOf(hostProcessTree(), process.ppid).length === 0)
    return standIn();
  if (trains && process.send !== undefined) obeyStandIn();
  // The runs that this command starts need no stand-in. Like a dumb terminal, a cell cannot move its cursor.
  delete process.env['JPY_PARENT_PID'];
  process.env['TERM'] = 'dumb';
  return null;
}

async function standIn(): Promise<number> {
  // The child has a process group of its own, so each signal reaches it only once.
  const child = spawnNode(process.argv.slice(1), { stdio: ['inherit', 'inherit', 'inherit', 'ipc'], detached: true });
  onStopSignals((signal) => child.send(signal, () => undefined));
  const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
  return code ?? 128 + constants.signals[signal];
}

/** The end of the stand-in interrupts the run, but not one that is stopping already, which would then exit without saving. */
function obeyStandIn(): void {
  const interrupt = (): boolean => process.kill(process.pid, 'SIGINT');
  if (!process.connected) interrupt();
  process.once('disconnect', interrupt).on('message', (signal: NodeJS.Signals) => {
    process.off('disconnect', interrupt).kill(process.pid, signal);
  });
  process.channel?.unref();
}
