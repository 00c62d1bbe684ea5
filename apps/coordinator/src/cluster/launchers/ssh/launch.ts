import { randomBytes, randomInt } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { EXIT, expandArgument, quotedPath, UsageError } from '@circlet/common';
import type { Reporter } from '../../output/reporter.ts';
import { onStopRequests } from '../../processes/stop-requests.ts';
import { makeFolder, timeStamp } from '../../run-folder/run-directory.ts';
import { newSecret, SECRET_VARIABLE } from '../secret.ts';
import { parseRendezvous, type TaskFlags } from '../task.ts';
import { hostNameOf, shellQuoted } from './connection.ts';
import { type HostFlags, hostsOf } from './host-list.ts';
import { FORCE, type HostReady, logName, STOP_FILE } from './messages.ts';
import { prepareHost, type RemoteHost, remoteHost } from './remote-host.ts';
import { supervise, type SupervisedJob } from './supervise.ts';

/** The rendezvous port is drawn from this range, above those used under Slurm and below Linux's ephemeral ports. */
const PORTS = [30_000, 32_000] as const;
/** After a second Ctrl-C, the launcher waits this long for the hosts. */
const FORCE_MS = 5_000;

export interface SshFlags extends TaskFlags, HostFlags {
  readonly runs: string;
  readonly runDir?: string;
  readonly logFormat?: string;
}

/**
 * Runs this process's command line on each host, and keeps the job running. Returns the exit code.
 *
 * @param flags - The same command line, parsed.
 * @throws UsageError
 */
export async function launchOverSsh(command: string, flags: SshFlags, reporter: Reporter): Promise<number> {
  if (flags.standalone === true || flags.nodes !== undefined || flags.nodeRank !== undefined) {
    throw new UsageError('--hosts and --hostfile cannot be combined with --standalone, --nodes or --node-rank.');
  }
  const targets = hostsOf(flags, (text) => reporter.note(text));
  const folder = resolve(flags.runs, 'ssh-logs', `${timeStamp(new Date())}-${randomBytes(2).toString('hex')}`);
  const stop = new AbortController();
  let hosts: RemoteHost[] = [];
  const force = (): void => {
    hosts.forEach((host) => host.order({ stop: FORCE }));
    setTimeout(() => process.exit(EXIT.INTERRUPTED), FORCE_MS).unref();
  };
  const stopListening = onStopRequests({ first: (why) => stop.abort(why), second: force }, { ignoresHangup: true });
  try {
    const ready = await prepareHosts(targets, folder, reporter, stop.signal);
    if (ready === null) return EXIT.INTERRUPTED;
    const log = alsoInFile(reporter, folder);
    hosts = targets.map((target, rank) => remoteHost(target, ready[rank] as HostReady, log, logPrinter(flags)));
    const fileOf = (rank: number, name: string): string => posix.join((ready[rank] as HostReady).folder, name);
    const stopCommand = (rank: number): string =>
      `ssh ${targets[rank]} touch ${quotedPath(shellQuoted(fileOf(rank, STOP_FILE)))}`;
    const logFile = (rank: number): string => fileOf(rank, logName(rank));
    reporter.note(`The run continues if this terminal closes. Its log is ${logFile(0)} on ${targets[0]}.`);
    reporter.note(`To stop it from any login, with a checkpoint: ${stopCommand(0)}`);
    const beginAttempt = await attemptStarter(command, flags, hosts);
    return await supervise({ hosts, beginAttempt, stopCommand, logFile, stop: stop.signal, log });
  } finally {
    stopListening();
    hosts.forEach((host) => host.close());
  }
}

/** Returns null if the user stops the launcher meanwhile. @throws UsageError */
async function prepareHosts(
  targets: readonly string[],
  folder: string,
  reporter: Reporter,
  stop: AbortSignal,
): Promise<HostReady[] | null> {
  const failed = new AbortController();
  const signal = AbortSignal.any([stop, failed.signal]);
  try {
    return await Promise.all(targets.map((target) => prepareHost(target, folder, reporter, signal)));
  } catch (error) {
    failed.abort();
    if (stop.aborted) return null;
    throw error;
  }
}

async function attemptStarter(
  command: string,
  flags: SshFlags,
  hosts: readonly RemoteHost[],
): Promise<SupervisedJob['beginAttempt']> {
  const { host, port } = parseRendezvous(flags.rendezvous ?? (await hostNameOf((hosts[0] as RemoteHost).target)));
  // The tasks parse the words that were typed. Only `~` is expanded here, because another login has another home.
  const [name = command, ...typed] = process.argv.slice(2).map(expandArgument);
  // `train` defaults to a Hugging Face model. The placeholder 'hf://' makes `forwardedVariables` include HF_TOKEN.
  const forwarded = forwardedVariables(process.env, command === 'train' ? { pretrained: 'hf://', ...flags } : flags);
  return (runDir) => {
    const isLatest = flags.runDir === undefined && runDir !== undefined;
    const args = [name, ...(isLatest ? [`--run-dir=${runDir}`] : []), ...typed];
    // With a secret of its own, an attempt admits no task of an earlier one.
    const variables = { ...forwarded, [SECRET_VARIABLE]: newSecret() };
    const rendezvous = `${host.includes(':') ? `[${host}]` : host}:${port ?? randomInt(...PORTS)}`;
    return (nodeRank, leader) =>
      hosts[nodeRank]?.start({
        args,
        variables,
        place: { nodes: hosts.length, nodeRank, rendezvous, isLatest, leader },
      });
  };
}

/** These Hugging Face Hub variables are valid on every host, unlike those that name a local folder. */
const HUB_VARIABLE = /^HF_(TOKEN|ENDPOINT|HUB_(OFFLINE|ETAG_TIMEOUT|DOWNLOAD_TIMEOUT))$/;
/** These variables describe how this process itself was started. */
const LOCAL_VARIABLE = /^CIRCLET_(BUILD|NX_\w+)$/;

/** Selects the variables that the hosts get. Those that hold credentials go along only when a flag needs them. */
export function forwardedVariables(environment: NodeJS.ProcessEnv, flags: object): NodeJS.ProcessEnv {
  const uses = (scheme: string): boolean => Object.values(flags).some((value) => String(value).includes(scheme));
  const isForwarded = (name: string): boolean =>
    (name.startsWith('CIRCLET_') && !LOCAL_VARIABLE.test(name)) ||
    (name.startsWith('AWS_') && uses('s3://')) ||
    (name.startsWith('MLFLOW_') && 'mlflow' in flags) ||
    (HUB_VARIABLE.test(name) && uses('hf://'));
  return Object.fromEntries(Object.entries(environment).filter(([name]) => isForwarded(name)));
}

/** A task has one log for both of its streams. This returns a function that prints each line on the stream it came from. */
function logPrinter({ logFormat }: SshFlags): (text: string) => void {
  return (text) => {
    let isError = false;
    for (const line of text.match(/.*\n|.+/g) ?? []) {
      isError = logFormat === 'json' ? !line.startsWith('{') : isError || line.startsWith('error ');
      (isError ? process.stderr : process.stdout).write(line.endsWith('\n') ? line : `${line}\n`);
    }
  };
}

/** The launcher's own messages also go to a file on its machine, because its terminal may have closed. */
function alsoInFile(reporter: Reporter, folder: string): SupervisedJob['log'] {
  const write = (level: 'note' | 'warn', text: string): void => {
    reporter[level](text);
    try {
      makeFolder(folder);
      appendFileSync(resolve(folder, 'launcher.log'), `${new Date().toISOString()} ${text}\n`);
    } catch {
      // The folder may exist only on the hosts.
    }
  };
  return { note: (text) => write('note', text), warn: (text) => write('warn', text) };
}
