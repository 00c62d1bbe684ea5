import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { stripVTControlCharacters } from 'node:util';
import { askProgram } from '@circlet/common/internal';
import { HAS_SIGNALS, killGroup, OWN_GROUP } from '@circlet/common/system';
import { MESSAGE_PREFIX, OVER_SSH, type RelayMessage, type RelayRequest } from './messages.ts';

const SSH_OPTIONS = [
  // There is no terminal for a prompt.
  'BatchMode=yes',
  'ConnectTimeout=30',
  'ServerAliveInterval=10',
  // A user's shared connection is used, but this one never becomes a master that the user's other sessions depend on.
  'ControlMaster=no',
  // A configuration for interactive logins may start a program or forward ports.
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
];
/** Nx and schedulers signal ssh too. OpenSSH keeps ignoring a signal that was ignored when it started. */
const IGNORING_SIGNALS = ['sh', '-c', `trap '' TERM HUP USR1 USR2 && exec ssh "$@"`, 'ssh'] as const;
/** A child of ssh, such as a ProxyCommand, may keep its streams open. They are read for this long after ssh's exit. */
const DRAIN_MS = 2_000;
const MAX_QUOTED_LINES = 12;
const REFUSED_LOGIN = /Permission denied|Host key verification failed|authentication failures/i;

/** The paths at which a host must have the current folder, Node and Circlet. */
export interface Installation {
  readonly cwd: string;
  readonly node: string;
  readonly program: string;
  /** The copy of a clone's build that the job began with. Without it, the host builds its current sources if it must. */
  readonly build?: string | undefined;
}

/** Why a connection has ended. With `remote`, ssh has worked and the command on the host has failed. */
export interface Disconnection {
  readonly cause: 'lost' | 'refused' | 'remote';
  readonly code: number | null;
  /** What ssh or the host has printed about it, which may be empty. */
  readonly text: string;
}

/** An ssh connection to the relay of one host. */
export interface Connection {
  readonly closed: Promise<Disconnection>;
  send(request: RelayRequest): void;
  close(): void;
}

export interface ConnectOptions {
  /** Whether to log in anew, although the user has a shared connection (`ControlMaster`) to the host. */
  readonly avoidsMaster?: boolean;
  readonly onMessage: (message: RelayMessage) => void;
  readonly onErrorLine?: (line: string) => void;
}

export function ownInstallation(): Installation {
  return { cwd: process.cwd(), node: process.execPath, program: process.argv[1] as string };
}

/** Starts a relay on a host. */
export function connect(
  target: string,
  { cwd, node, program, build }: Installation,
  options: ConnectOptions,
): Connection {
  const { avoidsMaster = false, onMessage, onErrorLine } = options;
  const variables = [`${OVER_SSH}=relay`, ...(build === undefined ? [] : [`CIRCLET_BUILD=${build}`])];
  // A release without a relay prints its version and exits.
  const words = [...variables, node, program, '--version', 'ssh-relay'];
  const command = `cd ${shellQuoted(cwd)} && exec env ${words.map(shellQuoted).join(' ')}`;
  const settings = [...SSH_OPTIONS, ...(avoidsMaster ? ['ControlPath=none'] : [])].flatMap((one) => ['-o', one]);
  // In a process group of its own, ssh survives Ctrl-C and relays the log until the checkpoint is written.
  const [ssh, ...before] = HAS_SIGNALS ? IGNORING_SIGNALS : ['ssh'];
  const client = spawn(ssh, [...before, '-T', ...settings, '--', target, command], OWN_GROUP);
  let errors: string[] = [];
  let hasAnswered = false;
  client.stdin.on('error', () => undefined);
  client.on('error', ({ message }) => errors.push(message));
  createInterface({ input: client.stderr }).on('line', (line) => {
    errors.push(line);
    onErrorLine?.(line);
  });
  createInterface({ input: client.stdout }).on('line', (line) => {
    const message = parseMessage(line);
    if (message === null) return;
    // What a login has printed, such as a banner, does not explain a later failure.
    if (!hasAnswered) errors = [];
    hasAnswered = true;
    onMessage(message);
  });
  client.on('exit', () => {
    setTimeout(() => [client.stdout, client.stderr].forEach((stream) => stream.destroy()), DRAIN_MS).unref();
  });
  return {
    closed: new Promise((resolve) => client.on('close', (code) => resolve(disconnectionOf(code, errors)))),
    send: (request) => void client.stdin.write(`${JSON.stringify(request)}\n`),
    close() {
      client.stdin.destroy();
      if (client.exitCode === null && client.signalCode === null) killGroup(client.pid);
    },
  };
}

/** ssh exits with 255 after its own errors, and otherwise with the command's code. A shell adds 128 to a signal. */
export function disconnectionOf(code: number | null, errors: readonly string[]): Disconnection {
  const lines = errors
    .map((line) => stripVTControlCharacters(line).trimEnd())
    .filter((line) => line !== '' && !/^\s+at |^\s*\^+$|^Node\.js v\d/.test(line));
  if (code !== null && code <= 128) return { cause: 'remote', code, text: lines.slice(-MAX_QUOTED_LINES).join('\n') };
  const refusal = lines.findLast((line) => REFUSED_LOGIN.test(line));
  return {
    cause: refusal === undefined ? 'lost' : 'refused',
    code,
    text: (refusal ?? lines.at(-1) ?? '').replace(/\.$/, ''),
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
  // If ssh is missing or its configuration is wrong, the first connection reports that.
  const settings = (await askProgram('ssh', ['-G', '-T', '--', target])) ?? '';
  return /^hostname (\S+)$/m.exec(settings)?.[1] ?? target.replace(/^.*@/, '');
}
