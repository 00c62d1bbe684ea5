import { readFileSync } from 'node:fs';
import { processInfo, type ProcessInfo } from '@circlet/common/system';

/** An ancestor of this process. Process ids are reused, so its start time identifies it too. */
export interface Ancestor {
  readonly pid: number;
  readonly began: string;
  readonly name: string;
}

/** Inspects other processes of this host. */
export interface ProcessTree {
  info(pid: number): ProcessInfo | null;
  isAlive(process: Pick<Ancestor, 'pid' | 'began'>): boolean;
  /** Counts the kernel's out-of-memory kills since the host booted. Returns 0 where the count is unavailable. */
  numOomKills(): number;
}

/** Matches the runners npx, npm and Nx. Training stops when one of them exits, but may outlive the user's shell. */
const RUNNERS = /(?:^|[\s/])(npx|npm|nx)(?:-cli)?(?:\.js)?(?:\s|$)|\/nx\/(?:bin|dist|src)\//;
const SHELL = /^\S*(?:sh -c|cmd\.exe \/d \/s \/c) /;

/** Returns the runners that started this process and the `sh -c` shells below them, nearest first, or else none. */
export function ancestorsOf(tree: ProcessTree, parent: number): Ancestor[] {
  const chain: Ancestor[] = [];
  let lengthToLastRunner = 0;
  for (let pid = parent; pid > 0;) {
    const info = tree.info(pid);
    if (info === null) break;
    const [, runner] = RUNNERS.exec(info.command) ?? [];
    const isRunner = RUNNERS.test(info.command) && !SHELL.test(info.command);
    if (!isRunner && !SHELL.test(info.command)) break;
    chain.push({ pid, began: info.began, name: runner ?? 'Nx' });
    if (isRunner) lengthToLastRunner = chain.length;
    pid = info.parent;
  }
  return chain.slice(0, lengthToLastRunner);
}

export function isNx({ name }: Ancestor): boolean {
  return name.toLowerCase() === 'nx';
}

export function hostProcessTree(): ProcessTree {
  return {
    info: (pid) => processInfo(pid),
    isAlive: ({ pid, began }) => processInfo(pid)?.began === began,
    numOomKills,
  };
}

function numOomKills(): number {
  try {
    return Number(/^oom_kill (\d+)$/m.exec(readFileSync('/proc/vmstat', 'latin1'))?.[1] ?? 0);
  } catch {
    return 0;
  }
}
