import { type ChildProcess, spawnSync } from 'node:child_process';
import { totalmem } from 'node:os';
import { isWindows } from './features.ts';

/** A child of `process.execPath` needs these variables. Without them, Electron would open its application again. */
export const NODE_ENVIRONMENT: NodeJS.ProcessEnv = 'electron' in process.versions ? { ELECTRON_RUN_AS_NODE: '1' } : {};

/**
 * These options of `spawn` give a child a process group of its own, which the terminal's Ctrl-C does not reach. On Windows
 * the child stays attached and gets Ctrl-C too, because only an attached child is killed when its parent ends.
 */
export const OWN_GROUP: { readonly detached: boolean } = { detached: !isWindows };

/** Passes on a signal that asks for an orderly stop. Windows' console has told the child already, and `kill` would end it at once. */
export function forwardSignal(child: ChildProcess, signal: NodeJS.Signals): void {
  if (!isWindows) child.kill(signal);
}

/** Kills a process that was started with {@link OWN_GROUP}, and its children. */
export function killGroup(pid: number | undefined): void {
  if (pid === undefined || pid <= 1) return;
  try {
    process.kill(isWindows ? pid : -pid, 'SIGKILL');
  } catch {
    // The process has just exited.
  }
}

/** Returns the bytes that a new process could allocate. On macOS, Node counts the file cache as used, which fills all memory. */
export function availableMemory(): number {
  if (process.platform !== 'darwin') return process.availableMemory();
  const percent = Number(spawnSync('/usr/sbin/sysctl', ['-n', 'kern.memorystatus_level'], { encoding: 'utf8' }).stdout);
  return percent > 0 ? (totalmem() * percent) / 100 : process.availableMemory();
}

const FAULTS = new Map<number | null, NodeJS.Signals>([
  [0xc0000005, 'SIGSEGV'], // STATUS_ACCESS_VIOLATION
  [0xc00000fd, 'SIGSEGV'], // STATUS_STACK_OVERFLOW
  [0xc000001d, 'SIGILL'], // STATUS_ILLEGAL_INSTRUCTION
  [0xc0000409, 'SIGABRT'], // The C library's abort ends with STATUS_STACK_BUFFER_OVERRUN.
]);

/** Windows reports a crash as an exit code. This returns the signal that other systems send for it, or null. */
export function faultOfExitCode(code: number | null): NodeJS.Signals | null {
  return FAULTS.get(code) ?? null;
}
