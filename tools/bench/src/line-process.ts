import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

/** A child process that takes commands as lines on stdin, answers each with one JSON object, and is idle in between. */
export interface LineProcess extends AsyncDisposable {
  send(line: string): void;
  /** Waits for the next answer. If the process exits instead, it rejects with the process's error output. */
  next(): Promise<Record<string, unknown>>;
  /** Ends a process that does not exit when its stdin closes. The default signal is SIGKILL. */
  kill(signal?: NodeJS.Signals): void;
}

/** Starts such a process. `what` names it in error messages. */
export function startLineProcess(
  what: string,
  command: string,
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): LineProcess {
  const child = spawn(command, args, {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...process.env, ...environment },
  });
  const errors: string[] = [];
  child.stderr.setEncoding('utf8').on('data', (text: string) => errors.push(text));
  // A write to a process that has exited is ignored here, because `next()` reports the cause.
  child.stdin.on('error', () => undefined);
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const failed = new Promise<never>((_, reject) => {
    child.once('error', (error) => reject(new Error(`${command} cannot be started: ${error.message}`)));
    child.once('close', (code) => reject(new Error(`${what} ended with code ${code}: ${errors.join('').trim()}`)));
  });
  // The promise is awaited only while an answer is expected, so a normal exit must not be an unhandled rejection.
  failed.catch(() => undefined);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    send: (line) => void child.stdin.write(`${line}\n`),
    async next() {
      const line = await Promise.race([lines.next(), failed]);
      // The output can end just before the process exits.
      if (line.done === true) return failed;
      return JSON.parse(line.value) as Record<string, unknown>;
    },
    kill: (signal = 'SIGKILL') => void child.kill(signal),
    async [Symbol.asyncDispose]() {
      child.stdin.end();
      await ended;
    },
  };
}
