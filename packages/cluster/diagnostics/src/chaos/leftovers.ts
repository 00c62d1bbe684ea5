import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { processesWith } from './processes.ts';

/** Circlet's resources on this host that could outlive a process. They are compared before and after a run. */
export interface HostSnapshot {
  readonly sharedMemory: ReadonlySet<string>;
  /** The names of Unix sockets, including abstract ones. */
  readonly sockets: ReadonlySet<string>;
}

export function snapshotHost(): HostSnapshot {
  const circletNames = (names: readonly string[]): Set<string> =>
    new Set(names.filter((name) => /circlet/i.test(name)));
  return {
    sharedMemory: circletNames(existsSync('/dev/shm') ? readdirSync('/dev/shm') : []),
    sockets: circletNames(
      readFileSync('/proc/net/unix', 'latin1')
        .split('\n')
        .map((line) => line.trim().split(/\s+/)[7] ?? ''),
    ),
  };
}

export interface LeftoverOptions {
  /** A string that only the run's processes have in their environment. */
  readonly mark: string;
  /** The TMPDIR of the run's processes. */
  readonly temporary: string;
  readonly before: HostSnapshot;
  /** The process IDs of all workers that the run has had. */
  readonly pids: ReadonlySet<number>;
  /** How long killed processes may take to disappear. The default is 10 s. */
  readonly goneMs?: number;
}

/** Describes each process, socket, shared memory segment or temporary file that a run has left behind. */
export async function leftoversOf(options: LeftoverOptions): Promise<string[]> {
  const { goneMs = 10_000 } = options;
  const end = performance.now() + goneMs;
  // The check is repeated, because an exiting process loses its environment before its sockets are closed.
  let left = leftNow(options);
  while (left.length > 0 && performance.now() < end) {
    await sleep(100);
    left = leftNow(options);
  }
  return left;
}

function leftNow({ mark, temporary, before, pids }: LeftoverOptions): string[] {
  const after = snapshotHost();
  // Other runs on this host also have sockets, which are named after their own processes.
  const isOurs = (name: string): boolean => pids.has(Number(/^@circlet-(\d+)-/.exec(name)?.[1])) || name.includes(mark);
  return [
    ...processesWith(mark).map(({ pid, command }) => `process ${pid}: ${command}`),
    ...[...after.sharedMemory].filter((name) => !before.sharedMemory.has(name)).map((name) => `shared memory ${name}`),
    ...[...after.sockets].filter((name) => !before.sockets.has(name) && isOurs(name)).map((name) => `socket ${name}`),
    ...readdirSync(temporary).map((name) => `temporary file ${name}`),
  ];
}
