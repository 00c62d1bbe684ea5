import { execFile, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { HAS_SIGNALS, OWN_GROUP } from '@circlet/common/system';
import { MESSAGE_PREFIX, type Order, OVER_SSH, type RelayMessage, type RelayRequest } from './messages.ts';

/** There is no terminal for a password prompt, and ssh exits when a host has not answered for 30 s. */
const SSH_OPTIONS = ['-T', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=30', '-o', 'ServerAliveInterval=10'];
/** Nx and schedulers signal ssh too. OpenSSH keeps ignoring a signal that was ignored when it started. */
const IGNORING_SIGNALS = ['sh', '-c', `trap '' TERM HUP USR1 USR2 && exec ssh "$@"`, 'ssh'] as const;

/** An ssh connection to the relay of one host. */
export interface Connection {
  /** Resolves with the exit code of ssh, and the lines that ssh and the host have printed on the standard error. */
  readonly closed: Promise<{ readonly code: number | null; readonly errors: readonly string[] }>;
  send(order: Order): void;
  close(): void;
}

export interface ConnectOptions {
  /** The copy of a clone's build that the job began with. Without it, the host builds its current sources if it must. */
  readonly build?: string | undefined;
  readonly onMessage: (message: RelayMessage) => void;
  readonly onErrorLine?: (line: string) => void;
}

/** Starts a relay on a host, in the same folder and from the same installation path as this process. */
export function connect(target: string, request: RelayRequest, options: ConnectOptions): Connection {
  const { build, onMessage, onErrorLine } = options;
  const variables = [`${OVER_SSH}=relay`, ...(build === undefined ? [] : [`CIRCLET_BUILD=${build}`])];
  // A release without a relay prints its version and exits.
  const words = [...variables, process.execPath, process.argv[1] as string, '--version', 'ssh-relay'];
  const command = `cd ${shellQuoted(process.cwd())} && exec env ${words.map(shellQuoted).join(' ')}`;
  // In a process group of its own, ssh survives Ctrl-C and relays the log until the checkpoint is written.
  const [program, ...before] = HAS_SIGNALS ? IGNORING_SIGNALS : ['ssh'];
  const client = spawn(program, [...before, ...SSH_OPTIONS, '--', target, command], OWN_GROUP);
  const send = (message: object): void => void client.stdin.write(`${JSON.stringify(message)}\n`);
  client.stdin.on('error', () => undefined);
  send(request);
  const errors: string[] = [];
  client.on('error', ({ message }) => errors.push(message));
  createInterface({ input: client.stderr }).on('line', (line) => {
    errors.push(line);
    onErrorLine?.(line);
  });
  createInterface({ input: client.stdout }).on('line', (line) => {
    const message = parseMessage(line);
    if (message !== null) onMessage(message);
  });
  return {
    closed: new Promise((resolve) => client.on('close', (code) => resolve({ code, errors }))),
    send,
    close: () => void client.kill('SIGKILL'),
  };
}

function parseMessage(line: string): RelayMessage | null {
  try {
    return line.startsWith(MESSAGE_PREFIX) ? (JSON.parse(line.slice(MESSAGE_PREFIX.length)) as RelayMessage) : null;
  } catch {
    // The connection was cut within the line. The next relay sends it again.
    return null;
  }
}

/** Quotes a word for the POSIX shell of a host. */
export function shellQuoted(word: string): string {
  return /^[\w./=-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Resolves an alias of ssh's configuration, which the other hosts do not know. */
export async function hostNameOf(target: string): Promise<string> {
  const { stdout } = await promisify(execFile)('ssh', ['-G', '-T', '--', target]);
  return /^hostname (\S+)$/m.exec(stdout)?.[1] ?? target;
}
