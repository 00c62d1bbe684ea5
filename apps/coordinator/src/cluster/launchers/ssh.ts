import { execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { CIRCLET_VERSION, EXIT, UsageError } from '@circlet/common';
import { HAS_SIGNALS, OWN_GROUP } from '@circlet/common/system';
import { onStopRequests } from '../processes/stop-requests.ts';
import { newSecret, SECRET_VARIABLE } from './secret.ts';
import { parseRendezvous, type TaskFlags } from './task.ts';
import type { TaskStop } from './task-stop.ts';

// `--hosts` starts one `circlet` process on each host over ssh, and controls it through its standard input. The first
// line holds environment variables, including the secret by which the tasks recognize each other. The end of the input
// stops the job, and the kernel closes the input even when this process is killed.

const OVER_SSH = 'CIRCLET_OVER_SSH';
/** This input line stops a task at once. Any other line after the first is the reason for an orderly stop. */
const FORCE = 'force';
/** The tasks have no terminal for a password prompt, and ssh exits when a host stops answering. */
const SSH_OPTIONS = ['-T', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=30', '-o', 'ServerAliveInterval=15'];
/** Nx and schedulers send SIGTERM to ssh too. OpenSSH keeps ignoring a signal that was ignored when it started. */
const IGNORING_SIGTERM = ['sh', '-c', `trap '' TERM HUP && exec ssh "$@"`, 'ssh'] as const;
/** The rendezvous port is drawn from this range, above those used under Slurm and below Linux's ephemeral ports. */
const PORTS = [30_000, 32_000] as const;

const execFileAsync = promisify(execFile);

/** Runs a command on each host, in the same folder and from the same installation path. Returns the exit code. @throws UsageError */
export async function launchOverSsh(command: string, options: TaskFlags & { readonly hosts: string }): Promise<number> {
  const { hosts: list, ...flags } = options;
  const hosts = list.split(',');
  if (hosts.some((host) => !/^\w[\w.@:-]*$/.test(host))) {
    throw new UsageError(`--hosts: expected host names separated by commas, as in a,b or user@a,user@b, got '${list}'`);
  }
  if (flags.standalone === true || flags.nodes !== undefined || flags.nodeRank !== undefined) {
    throw new UsageError('--hosts cannot be combined with --standalone, --nodes or --node-rank.');
  }
  await Promise.all(hosts.map(assertCircletRuns));
  const { host, port = randomInt(...PORTS) } = parseRendezvous(
    flags.rendezvous ?? (await hostNameOf(hosts[0] as string)),
  );
  const rendezvous = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  // `train` defaults to a Hugging Face model. The placeholder 'hf://' makes `forwardedVariables` include HF_TOKEN.
  const sources = command === 'train' ? { pretrained: 'hf://', ...flags } : flags;
  const variables = JSON.stringify({ ...forwardedVariables(process.env, sources), [SECRET_VARIABLE]: newSecret() });
  const clients = hosts.map((target, rank) => {
    const args = [command, ...argumentsOf({ ...flags, nodes: hosts.length, nodeRank: rank, rendezvous })];
    // In a process group of its own, ssh survives Ctrl-C and relays the output until the checkpoint is written.
    const [program, ...before] = HAS_SIGNALS ? IGNORING_SIGTERM : ['ssh'];
    const client = spawn(program, [...before, ...sshArguments(target, args)], {
      stdio: ['pipe', 'inherit', 'inherit'],
      ...OWN_GROUP,
    });
    client.stdin.on('error', () => undefined).write(`${variables}\n`);
    return client;
  });
  let isStopped = false;
  const onStop = (reason: string): void => {
    isStopped = true;
    clients.forEach(({ stdin }) => stdin.write(`${reason}\n`));
  };
  const onForce = (): void => clients.forEach(({ stdin }) => stdin.end(`${FORCE}\n`));
  const stopListening = onStopRequests({ first: onStop, second: onForce });
  const codes = await Promise.all(clients.map(async (client) => (await once(client, 'exit'))[0] as number | null));
  stopListening();
  if (codes.includes(EXIT.INTERRUPTED)) return EXIT.INTERRUPTED;
  // One success suffices, as a run can finish without a lost host. A stop that the user asked for is a success too.
  if (codes.includes(EXIT.OK) || (isStopped && codes.every((code) => code === EXIT.PREEMPTED))) return EXIT.OK;
  return codes.includes(EXIT.USAGE) ? EXIT.USAGE : EXIT.FAILURE;
}

/** These Hugging Face Hub variables are valid on every host, unlike those that name a local folder. */
const HUB_VARIABLE = /^HF_(TOKEN|ENDPOINT|HUB_(OFFLINE|ETAG_TIMEOUT|DOWNLOAD_TIMEOUT))$/;

/** Selects the variables that the hosts get. Those of AWS and the hub hold credentials, so they go along only when a flag needs them. */
export function forwardedVariables(environment: NodeJS.ProcessEnv, flags: object): NodeJS.ProcessEnv {
  const usesHub = Object.values(flags).some((value) => String(value).includes('hf://'));
  const usesS3 = Object.values(flags).some((value) => String(value).includes('s3://'));
  return Object.fromEntries(
    Object.entries(environment).filter(
      ([name]) =>
        name.startsWith('CIRCLET_') || (usesS3 && name.startsWith('AWS_')) || (usesHub && HUB_VARIABLE.test(name)),
    ),
  );
}

/** In a task that `--hosts` has started, takes over the variables and passes the client's requests to `stop`. Otherwise returns null. */
export async function obeySshClient(stop: TaskStop): Promise<Disposable | null> {
  if (process.env[OVER_SSH] === undefined) return null;
  delete process.env[OVER_SSH];
  let isFirstLine = true;
  await new Promise<void>((resolve) => {
    const lines = createInterface({ input: process.stdin });
    lines.on('line', (line) => {
      if (isFirstLine) Object.assign(process.env, JSON.parse(line));
      else if (line === FORCE) stop.force();
      else stop.request(line);
      isFirstLine = false;
      resolve();
    });
    lines.on('close', () => {
      stop.request('lost its ssh connection');
      resolve();
    });
  });
  return { [Symbol.dispose]: () => void process.stdin.destroy() };
}

/** Spells options as the flags of the remote command: `{ minWorkers: 3, quiet: true }` becomes `--min-workers=3 --quiet`. */
function argumentsOf(options: object): string[] {
  return Object.entries(options as Record<string, string | number | true | string[]>).flatMap(([key, values]) => {
    const flag = `--${key.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    return [values].flat().map((value) => (value === true ? flag : `${flag}=${value}`));
  });
}

function sshArguments(target: string, args: readonly string[]): string[] {
  const quote = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;
  // In a clone, the script that the user called builds the host's own sources if it must.
  const program = [process.execPath, process.argv[1] as string, ...args].map(quote).join(' ');
  return [...SSH_OPTIONS, '--', target, `cd ${quote(process.cwd())} && exec env ${OVER_SSH}=1 ${program}`];
}

/** Checks a host before any task starts, because the others would wait for it. @throws UsageError */
async function assertCircletRuns(target: string): Promise<void> {
  const { stdout } = await execFileAsync('ssh', sshArguments(target, ['--version'])).catch(
    (cause: Error & { stderr?: string }) => {
      throw new UsageError(
        `Circlet cannot be started on ${target}: ${cause.stderr?.trim() || cause.message}\nThe host needs an ssh login without a prompt, the folder ${process.cwd()}, and Node and Circlet at the same paths as here.`,
        { cause },
      );
    },
  );
  const version = stdout.trim().split('\n').at(-1);
  if (version === CIRCLET_VERSION) return;
  throw new UsageError(
    `${target} has Circlet ${version}, and this host has ${CIRCLET_VERSION}. Install the same release on all hosts.`,
  );
}

/** Resolves an alias of ssh's configuration, which the other hosts do not know. */
async function hostNameOf(target: string): Promise<string> {
  const { stdout } = await execFileAsync('ssh', ['-G', '-T', '--', target]);
  return /^hostname (\S+)$/m.exec(stdout)?.[1] ?? target;
}
