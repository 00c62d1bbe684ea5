import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

export const COORDINATOR: string = join(import.meta.dirname, '../../../apps/coordinator/dist/main.js');

/** The budget is counted in CPU time, so the runs may share a busy machine. */
const ONE_CORE = ['--workers=1', '--threads=1', '--skip-embeddings', '--heartbeat-timeout=1800', '--hang-timeout=1800'];

/** Runs a command with its output in a log, and returns the CPU minutes of all its processes. */
export function runLogged(command: readonly string[], log: string): number {
  const script = 'log=$1; shift; "$@" >"$log" 2>&1 || { tail -n 20 "$log" >&2; exit 1; }; times';
  const times = execFileSync('sh', ['-c', script, 'sh', log, ...command], { encoding: 'utf8' });
  return [...times.matchAll(/(\d+)m([\d.]+)s/g)].reduce((sum, [, m, s]) => sum + Number(m) + Number(s) / 60, 0);
}

export function runCirclet(args: readonly string[], log: string): number {
  return runLogged([process.execPath, COORDINATOR, ...args], log);
}

export function launchOnOneCore(flags: readonly string[], log: string): number {
  return runCirclet(['launch', ...ONE_CORE, ...flags], log);
}

export function kill(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}
