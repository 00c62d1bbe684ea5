// A signal for a whole process group, such as a terminal's hang-up, also ends the programs that Circlet is asking. What
// such a program has printed by then is no answer, so it is asked again.
import { execFile, spawnSync, type SpawnSyncOptions } from 'node:child_process';

export const MAX_ASKINGS = 3;

/** SIGHUP, SIGINT, SIGKILL and SIGTERM, and the exit codes by which a shell passes them on. */
const KILLS: readonly unknown[] = ['SIGHUP', 'SIGINT', 'SIGKILL', 'SIGTERM', 129, 130, 137, 143];

/** Tells whether another process has ended a program. A crash is the program's own. */
export function wasKilled(code: unknown, signal: string | null | undefined): boolean {
  return KILLS.includes(signal ?? code);
}

/** Returns what a program prints, whatever its exit code. It is null if the program cannot start, takes too long or never ends by itself. */
export async function askProgram(file: string, args: readonly string[], timeoutMs = 0): Promise<string | null> {
  for (let numAsked = 0; numAsked < MAX_ASKINGS; numAsked++) {
    const answer = await new Promise<string | null | undefined>((resolve) =>
      execFile(file, args, { timeout: timeoutMs }, (error, stdout) => {
        // Node sets `killed` only after its own timeout.
        if (error?.killed === true) resolve(null);
        else if (wasKilled(error?.code, error?.signal)) resolve(undefined);
        else resolve(error === null || typeof error.code === 'number' ? stdout : null);
      }),
    );
    if (answer !== undefined) return answer;
  }
  return null;
}

export interface Answer {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Works like {@link askProgram}, but blocks, and also returns the exit code and stderr. */
export function askProgramSync(file: string, args: readonly string[], options: SpawnSyncOptions = {}): Answer | null {
  for (let numAsked = 0; numAsked < MAX_ASKINGS; numAsked++) {
    const { error, status, signal, stdout, stderr } = spawnSync(file, args, { ...options, encoding: 'utf8' });
    if (error !== undefined) return null;
    if (!wasKilled(status, signal)) return { status: status ?? 1, stdout, stderr };
  }
  return null;
}
