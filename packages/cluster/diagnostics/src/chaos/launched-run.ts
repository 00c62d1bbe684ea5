import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { programPath } from '@circlet/common';
import { spawnNode } from '@circlet/common/internal';
import { INSIDE_FOLDER } from './inside-messages.ts';
import { processesWith, sendSignal } from './processes.ts';
import { afterEvent, initialView, type RunEvent, type RunView } from './run-view.ts';

export interface LaunchOptions {
  /** The arguments of `circlet launch`. */
  readonly args: readonly string[];
  /** The run's folder. */
  readonly runFolder: string;
  /** The fault listener inside each process has its socket in this folder, whose path also marks those processes. */
  readonly inside: string;
  /** The TMPDIR of the run's processes. */
  readonly temporary: string;
  /** Additional environment variables. */
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * A training run for `circlet chaos` to inject faults into. Its coordinator, the process that starts and supervises the
 * workers, runs as a child process and is observed through its JSON log.
 */
export interface LaunchedRun extends AsyncDisposable {
  /** The process ID of the current coordinator. */
  readonly pid: number;
  /** The run's state, such as its step and its workers, as the log has shown it so far. */
  readonly view: RunView;
  /** Calls the listener with each event and the resulting view. The returned function removes the listener. */
  onEvent(listener: (event: RunEvent, view: RunView) => void): () => void;
  /** Waits until the condition holds. Resolves to false if the run ends first. */
  until(condition: (view: RunView) => boolean): Promise<boolean>;
  /** Kills the coordinator and starts a successor with `circlet take-over`. Returns null if the run has ended. */
  replaceCoordinator(): Replacement | null;
  readonly ended: Promise<RunEnd>;
}

export interface Replacement {
  /** The process ID of the killed coordinator. */
  readonly killed: number;
  /** Resolves when the new coordinator logs its first event, or the run ends. */
  readonly replaced: Promise<void>;
}

export interface RunEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The coordinator's standard error. */
  readonly errors: string;
}

/** Node preloads this script in every process of the run, where it listens for requests to inject faults. */
const FAULT_LISTENER_SCRIPT = join(import.meta.dirname, 'inside.js');

export function launchRun({
  args,
  runFolder,
  inside: faultSocketFolder,
  temporary,
  environment,
}: LaunchOptions): LaunchedRun {
  const listeners = new Set<(event: RunEvent, view: RunView) => void>();
  let view = initialView();
  let isOver = false;
  let errors = '';
  const { promise: ended, resolve: resolveEnd, reject: rejectEnd } = Promise.withResolvers<RunEnd>();
  const onEvent: LaunchedRun['onEvent'] = (listener) => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  };
  const until: LaunchedRun['until'] = (condition) => {
    if (condition(view)) return Promise.resolve(true);
    if (isOver) return Promise.resolve(false);
    return new Promise((resolve) => {
      const removeListener = onEvent((_event, next) => {
        if (!condition(next)) return;
        removeListener();
        resolve(true);
      });
      void ended.then(() => resolve(false));
    });
  };
  const flags = ['--log-format=json', '--skip-embeddings'];
  let coordinator = startCoordinator(['launch', '--standalone', ...flags, `--run-dir=${runFolder}`, ...args]);
  return {
    get pid() {
      return coordinator.pid ?? -1;
    },
    get view() {
      return view;
    },
    onEvent,
    until,
    replaceCoordinator() {
      const predecessor = coordinator;
      if (isOver || predecessor.exitCode !== null) return null;
      const exited = new Promise((resolve) => predecessor.once('close', resolve));
      // This kill is deliberate, so its exit must not count as the end of the run.
      predecessor.removeListener('close', onClose);
      predecessor.kill('SIGKILL');
      const replaced = exited.then(() => {
        coordinator = startCoordinator(['take-over', ...flags, runFolder]);
        let removeListener: () => void = () => undefined;
        const firstEvent = new Promise<void>((resolve) => (removeListener = onEvent(() => resolve())));
        return Promise.race([firstEvent, ended.then(() => undefined)]).finally(removeListener);
      });
      return { killed: predecessor.pid ?? -1, replaced };
    },
    ended,
    async [Symbol.asyncDispose]() {
      if (isOver) return;
      coordinator.kill('SIGKILL');
      // The workers would otherwise wait for another coordinator.
      for (const { pid } of processesWith(faultSocketFolder)) sendSignal(pid, 'SIGKILL');
      await ended;
    },
  };

  function startCoordinator(commandArgs: readonly string[]): ChildProcess {
    const child = spawnNode([programPath('coordinator'), ...commandArgs], {
      // The IPC channel lets the child notice when this process ends for any reason.
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      // Detaching keeps Ctrl-C from the child, because this process ends the run itself.
      detached: true,
      env: {
        ...process.env,
        ...environment,
        NODE_OPTIONS:
          `${process.env['NODE_OPTIONS'] ?? ''} --import=${pathToFileURL(FAULT_LISTENER_SCRIPT).href}`.trim(),
        [INSIDE_FOLDER]: faultSocketFolder,
        TMPDIR: temporary,
      },
    });
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (errors += text));
    createInterface({ input: child.stdout as Readable }).on('line', (line) => {
      // The last line of a killed coordinator may be cut off.
      if (!line.endsWith('}')) return;
      const event = JSON.parse(line) as RunEvent;
      view = afterEvent(view, event);
      listeners.forEach((listener) => listener(event, view));
    });
    child.on('error', rejectEnd).on('close', onClose);
    return child;
  }

  function onClose(code: number | null, signal: NodeJS.Signals | null): void {
    isOver = true;
    resolveEnd({ code, signal, errors: errors.trim() });
  }
}
