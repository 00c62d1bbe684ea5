import { CIRCLET_VERSION, onStopSignals, recordPhase } from '@circlet/common';
import { pageAccess, pageWarning } from '@circlet/security';
import { codeHash } from '../code-hash.ts';
import { readJoinToken, waitForFile, withOwnToken } from '../control/join-keys.ts';
import { killSelf } from '../kill-self.ts';
import { openInspector } from '../open-inspector.ts';
import type { TaskName, TaskOptions, TaskProgress, TaskRequest, TaskResult } from './messages.ts';

type OnProgress = (progress: TaskProgress) => void;

/** npx, Nx and the worker's own parent process pass a Ctrl-C on, so one key press arrives several times within this interval. */
const SAME_PRESS_MS = 500;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const warn = (line: string): void => void process.stderr.write(`${line}\n`);
/** Tasks draw their progress bars on this stream. */
const stream = process.stderr;

type Task<Name extends TaskName> = (options: TaskOptions<Name>, onProgress: OnProgress) => Promise<TaskResult<Name>>;

/** Each task loads its code when it runs, because all of it at once opens more files than some hosts allow. */
const TASKS: { [Name in TaskName]: Task<Name> } = {
  join,
  async evaluate(options, onProgress) {
    const { evaluateModel } = await import('@circlet/inference/evaluate');
    // The flags that say where the labels come from are among the options.
    return evaluateModel({ ...options, labels: options, print, terminal: stream, onProgress });
  },
  embed: async (options, onProgress) =>
    (await import('@circlet/inference/embed')).embedImages(options, { print, stream, onProgress }),
  search: async (options) => (await import('@circlet/inference/search')).search(options, { print, stream }),
  compare: async (options) => (await import('@circlet/inference/compare')).compareImages(options, print),
  api: async (options) => (await import('@circlet/inference/api')).serveApi(options, { print, stream }),
  model: async (options) => (await import('./answer-calls.ts')).answerCalls(options),
  detector: async (options) => (await import('./answer-calls.ts')).answerDetectorCalls(options),
  trial: async (options) => (await import('../selection/trial.ts')).runTrial(options),
  'try-model': async (options) => (await import('@circlet/inference')).tryModel(options),
  'check-pairs': async ({ recipe }) => {
    const sets = await (await import('@circlet/inference')).openVerificationSets(recipe, /* decoders */ 1);
    for (const set of sets) await set[Symbol.asyncDispose]();
  },
  'check-labels': async (options) => (await import('@circlet/inference')).checkLabels(options, stream),
  summarise: async (options) => (await import('@circlet/inference/summary')).summarise({ ...options, print }),
  'gradient-maps': async (options) =>
    (await import('@circlet/inference/gradient-maps')).gradientMaps({ ...options, print }),
};

/** Runs a task (train, evaluate, embed, …) in this process, on the device and with the plugins of its options. */
export async function runTask<Name extends TaskName>(
  { name, options }: TaskRequest<Name>,
  onProgress: OnProgress,
): Promise<TaskResult<Name>> {
  // The `join` task trains. It selects its device and loads its plugins itself, because it claims a GPU of its own.
  if (name !== 'join') {
    await (await import('@circlet/tensorflow/hardware')).selectDevice(options.device ?? 'auto', { warn });
    await loadPlugins(options.plugin);
  }
  recordPhase(name);
  return TASKS[name](options, onProgress);
}

async function loadPlugins(files: readonly string[] | undefined): Promise<void> {
  recordPhase('loading the plugins');
  await (await import('@circlet/plugins')).usePlugins(files);
}

/** Ends a worker whose parent process is gone. */
export function endWithParent(): void {
  killSelf('SIGKILL');
}

/** Joins a coordinator's run as one worker, and returns the exit code when the worker has left it. */
async function join(options: TaskOptions<'join'>): Promise<number> {
  const { coordinator, tokenFile, host, portRange, data, threads, decoders, slot = -1, peerTimeoutMs } = options;
  // Only a worker that a coordinator started has a slot, which is its index among those workers.
  // Who started the worker decides how it logs, and which signals make it leave.
  let starter: Starter = 'user';
  if (slot >= 0) starter = options.supervised === true ? 'job-node' : 'coordinator';
  // A coordinator's own worker outlives it, to wait for a successor.
  if (starter === 'coordinator') process.off('disconnect', endWithParent);
  openInspector(process.env, options.localRank ?? Math.max(0, slot));
  await loadPlugins(options.plugin);
  recordPhase('joining');
  const leave = leaveOnSignals(starter);
  // Other workers log through their coordinator.
  const [printLine, printWarning] = starter === 'user' ? [print, warn] : [() => undefined, () => undefined];
  const metrics = pageAccess(options, options.metricsPort);
  const warning = pageWarning(metrics);
  if (warning !== null) printWarning(warning);
  const patienceMs = 1000 * options.patience;
  if (tokenFile !== undefined) await waitForFile(tokenFile, patienceMs, leave);
  if (leave.aborted && starter === 'user') return 0;
  const { takeDevice } = await import('../own-device.ts');
  const device = await takeDevice(
    options.device ?? 'auto',
    { training: { threads }, warn: printWarning },
    options.hostGpus,
  );
  const { joinRun } = await import('../join.ts');
  const token = readJoinToken({ file: tokenFile, environment: process.env, warn: printWarning });
  const settings = { coordinator, host, portRange, data, threads, decoders, slot, peerTimeoutMs, metrics, patienceMs };
  const code = { circletVersion: CIRCLET_VERSION, codeHash: codeHash() };
  const joinWith = (keys: typeof token): Promise<number> =>
    joinRun({ ...settings, ...code, device, token: keys, leave, print: printLine, printWarning });
  return token === null && starter === 'user' ? withOwnToken(coordinator, joinWith) : joinWith(token);
}

/**
 * Who started a worker, which decides what a signal means to it.
 *
 * - `user`: Every stop signal asks it to leave the run in order. A second Ctrl-C ends it at once.
 * - `coordinator`: The same holds, but the coordinator handles Ctrl-C and SIGHUP.
 * - `job-node` (a node's process in a multi-node job): It ignores them all. A scheduler such as Slurm signals every
 *   process, and the worker's parent stops the run.
 */
type Starter = 'user' | 'coordinator' | 'job-node';

/** Returns an AbortSignal that fires when an OS signal asks the worker to leave. SIGTERM never kills it outright. */
function leaveOnSignals(starter: Starter): AbortSignal {
  const leave = new AbortController();
  let firstSignalMs = Infinity;
  onStopSignals((signal) => {
    const isFromTerminal = signal === 'SIGINT' || signal === 'SIGHUP';
    if (starter === 'job-node' || (starter === 'coordinator' && isFromTerminal)) return;
    const isSecondPress = signal === 'SIGINT' && performance.now() - firstSignalMs > SAME_PRESS_MS;
    if (isSecondPress) killSelf(signal);
    firstSignalMs = Math.min(firstSignalMs, performance.now());
    leave.abort(`received ${signal}`);
  });
  return leave.signal;
}
