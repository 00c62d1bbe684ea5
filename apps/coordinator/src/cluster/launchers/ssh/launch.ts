import { randomBytes, randomInt } from 'node:crypto';
import { basename, posix, resolve } from 'node:path';
import { commandLine, expandArgument, quotedPath, UsageError } from '@circlet/common';
import type { Reporter } from '../../output/reporter.ts';
import { STOP_FILE } from '../../run-folder/file-names.ts';
import { timeStamp } from '../../run-folder/run-directory.ts';
import { thisProcess } from '../../run-folder/status-file.ts';
import { runNamed } from '../../status/run-access.ts';
import { newSecret, SECRET_VARIABLE } from '../secret.ts';
import type { TaskFlags } from '../task.ts';
import { shellQuoted } from './connection.ts';
import { driveLauncher, type LaunchPlan } from './drive-launcher.ts';
import { type HostFlags, hostsOf } from './host-list.ts';
import { JOBS_FOLDER, type LauncherRecord } from './launcher-record.ts';
import { meetingPoint } from './meeting-point.ts';
import { logName } from './messages.ts';
import { offerCaches } from '../../processes/moved-caches.ts';

/** Without `--port-range`, the rendezvous port is drawn from this range, above those used under Slurm and below Linux's ephemeral ports. */
const PORTS = [30_000, 32_000] as const;

export interface SshFlags extends TaskFlags, HostFlags {
  readonly runs: string;
  readonly recipe?: string;
  readonly resume?: string;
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
  variableNotes(process.env).forEach((text) => reporter.note(text));
  const record: LauncherRecord = {
    job: `${timeStamp(new Date())}-${randomBytes(2).toString('hex')}`,
    process: thisProcess(),
    startedAt: new Date().toISOString(),
    run: flags.runDir === undefined ? null : runNamed(flags.runDir),
    isLatest: flags.runDir === undefined,
    host: null,
    heard: null,
    waitsFor: null,
    exit: null,
  };
  const commandFor = (name: string, run: string): string =>
    `${commandLine(name)} ${quotedPath(run)}${flags.runs === 'runs' ? '' : ` --runs=${quotedPath(flags.runs)}`}`;
  const touchCommand = (rank: number, folder: string): string =>
    `ssh ${targets[rank]} touch ${quotedPath(shellQuoted(posix.join(folder, STOP_FILE)))}`;
  const plan: LaunchPlan = {
    targets,
    folder: resolve(flags.runs, JOBS_FOLDER, record.job),
    record,
    recipeFlags: { runs: flags.runs, recipe: flags.recipe, resume: flags.resume, runDir: flags.runDir },
    beginAttempt: await attemptStarter(command, flags, targets, record),
    runOf: (runDir) => record.run ?? resolve(flags.runs, basename(runDir)),
    announcement: (run, rank, folderOn, isFirst) => [
      `The coordinator’s log is now ${posix.join(folderOn(rank), logName(rank))} on ${targets[rank]}.`,
      ...(isFirst
        ? [
            `To see the run from a later login: ${commandFor('status', flags.runDir ?? run)}`,
            `To stop it with a checkpoint: ${commandFor('stop', flags.runDir ?? run)}`,
            `To stop it from a machine without Circlet: ${touchCommand(0, folderOn(0))}`,
          ]
        : []),
    ],
    stopAdvice: (run, rank, folder) =>
      `The run may still be training there. Stop it with: ${run === null ? touchCommand(rank, folder) : commandFor('stop', run)}`,
    printTaskLog: logPrinter(flags),
  };
  return await driveLauncher(plan, reporter);
}

async function attemptStarter(
  command: string,
  flags: SshFlags,
  targets: readonly string[],
  { job, process: own, startedAt }: LauncherRecord,
): Promise<LaunchPlan['beginAttempt']> {
  const { host, port } = await meetingPoint(targets, flags.rendezvous);
  // The tasks parse the words that were typed. Only `~` is expanded here, because another login has another home.
  const [name = command, ...typed] = process.argv.slice(2).map(expandArgument);
  // `train` defaults to a Hugging Face model. The placeholder 'hf://' makes `forwardedVariables` include HF_TOKEN.
  const named = command === 'train' ? { pretrained: 'hf://', ...flags } : flags;
  const launcher = { ...own, startedAt };
  return (runDir, schemes) => {
    const forwarded = forwardedVariables(process.env, { ...named, schemes });
    const isLatest = flags.runDir === undefined && runDir !== undefined;
    const args = [name, ...(isLatest ? [`--run-dir=${runDir}`] : []), ...typed];
    // With a secret of its own, an attempt admits no task of an earlier one.
    const variables = { ...forwarded, [SECRET_VARIABLE]: newSecret() };
    const ownPort = port ?? (flags.portRange === undefined ? randomInt(...PORTS) : undefined);
    const rendezvous = `${host.includes(':') ? `[${host}]` : host}${ownPort === undefined ? '' : `:${ownPort}`}`;
    return (nodeRank, role) => ({
      args,
      variables,
      place: { nodes: targets.length, nodeRank, rendezvous, isLatest, job, launcher, ...role },
    });
  };
}

/** These Hugging Face Hub variables are valid on every host, unlike those that name a local folder. */
const HUB_VARIABLE = /^HF_(TOKEN|ENDPOINT|HUB_(OFFLINE|ETAG_TIMEOUT|DOWNLOAD_TIMEOUT))$/;
/** These variables describe how this process itself was started. */
const LOCAL_VARIABLE = /^CIRCLET_(BUILD|NX_\w+)$/;
/** The second of these decides which GPUs the numbers of the first mean. */
const GPU_VARIABLES = ['CUDA_VISIBLE_DEVICES', 'CUDA_DEVICE_ORDER'];
/** These variables have no effect. The coordinator says so when it finds one, and names the flag that replaces it. */
const INTERFACE_VARIABLE = /^(NCCL|GLOO)_SOCKET_IFNAME$/;
/** A proxy that this machine reaches, as at 127.0.0.1, may be out of a host's reach. */
const PROXY_VARIABLE = /^(?:https?|all|no)_proxy$/i;

/** Selects the variables that the hosts get. Those that hold credentials go along only when a flag or the recipe needs them. */
export function forwardedVariables(environment: NodeJS.ProcessEnv, flags: object): NodeJS.ProcessEnv {
  const uses = (scheme: string): boolean => Object.values(flags).some((value) => String(value).includes(scheme));
  const isForwarded = (name: string): boolean =>
    (name.startsWith('CIRCLET_') && !LOCAL_VARIABLE.test(name)) ||
    GPU_VARIABLES.includes(name) ||
    INTERFACE_VARIABLE.test(name) ||
    (name.startsWith('AWS_') && uses('s3://')) ||
    (name.startsWith('MLFLOW_') && 'mlflow' in flags) ||
    (HUB_VARIABLE.test(name) && uses('hf://'));
  const forwarded = Object.entries(environment).filter(([name]) => isForwarded(name));
  return { ...Object.fromEntries(forwarded), ...offerCaches(environment, uses('hf://') || 'faces' in flags) };
}

/** Says which of this machine's variables hold on the hosts too, and which do not, where either may surprise. */
export function variableNotes(environment: NodeJS.ProcessEnv): string[] {
  const gpus = environment['CUDA_VISIBLE_DEVICES'];
  const proxies = Object.keys(environment).filter((name) => PROXY_VARIABLE.test(name) && environment[name] !== '');
  const notes = gpus === undefined ? [] : [`CUDA_VISIBLE_DEVICES=${gpus} applies on every host.`];
  if (proxies.length === 0) return notes;
  return [
    ...notes,
    `The hosts do not get these variables: ${proxies.sort().join(', ')}. If a host needs a proxy, set it there, as in /etc/environment.`,
  ];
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
