// Every Node process and thread of Circlet starts here, so that none inherits what is meant for the user's own program.
import { type ChildProcess, spawn, type SpawnOptions, type SpawnSyncOptions } from 'node:child_process';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { type Answer, askProgramSync } from './system/ask-program.ts';
import { fittingNodeOptions, NODE_ENVIRONMENT } from './system/index.ts';
import { isRecord } from './values.ts';

/** A child would wait for a debugger or refuse its script with these options of Node. */
const MAIN_PROGRAM_OPTIONS = /(?<=^|\s)--(?:inspect[\w-]*|input[-_]type)(?:=\S*|\s+[^\s-]\S*)?/g;

/** Returns the environment for a child process that runs Node. */
export function childEnvironment(env: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  return {
    ...env,
    ...NODE_ENVIRONMENT,
    NODE_OPTIONS: fittingNodeOptions(env['NODE_OPTIONS']?.replace(MAIN_PROGRAM_OPTIONS, '')),
    // Under `node --watch`, this would make Node report every import over the IPC channel.
    WATCH_REPORT_DEPENDENCIES: undefined,
  };
}

/** Starts Node in a child process. */
export function spawnNode(args: readonly string[], options: SpawnOptions): ChildProcess {
  return spawn(process.execPath, args, { ...options, env: childEnvironment(options.env) });
}

/** Runs Node in a child process, and waits for its output. It is null if the process takes too long or is always killed. */
export function runNode(args: readonly string[], options: SpawnSyncOptions = {}): Answer | null {
  return askProgramSync(process.execPath, args, { ...options, env: childEnvironment(options.env) });
}

/** Starts a worker thread. `onMessage` receives what the thread's own code posts. */
export function startThread<Message>(
  entry: URL,
  options: Pick<WorkerOptions, 'workerData' | 'transferList'>,
  onMessage?: (message: Message) => void,
): Worker {
  // The thread inherits the environment, because Node refuses a given one whose NODE_OPTIONS concern the whole process.
  const thread = new Worker(entry, { ...options, execArgv: [] });
  return thread.on('message', (message: Message) => isWatchReport(message) || onMessage?.(message));
}

/** Under `node --watch`, Node 26 posts each import of a thread among the thread's own messages. */
function isWatchReport(message: unknown): boolean {
  return isRecord(message) && ('watch:import' in message || 'watch:require' in message);
}
