import { appendFileSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TaskStop } from '../task-stop.ts';
import { FORCE, STOP_FILE, type TaskPlace, type TaskState } from './messages.ts';

/** The relay passes a task its place and the path of its state file in this variable, as JSON. */
export const TASK_VARIABLE = 'CIRCLET_SSH_TASK';

const POLL_MS = 250;

/** This process, if `--hosts` has started it. */
export interface DetachedTask {
  readonly place: TaskPlace;
  /** Adds to the state that the launcher sees. */
  record(state: TaskState): void;
  /** Passes the requests of the stop file to `stop`, and records all of its requests. */
  obey(stop: TaskStop): Disposable;
}

/** Returns null unless `--hosts` has started this process. Child processes do not inherit that. */
export function takeDetachedTask(environment: NodeJS.ProcessEnv): DetachedTask | null {
  const text = environment[TASK_VARIABLE];
  if (text === undefined) return null;
  delete environment[TASK_VARIABLE];
  const { place, stateFile } = JSON.parse(text) as { place: TaskPlace; stateFile: string };
  const record = (state: TaskState): void => appendState(stateFile, state);
  process.on('exit', (code) => record({ end: { code } }));
  return {
    place,
    record,
    obey(stop) {
      stop.signal.addEventListener('abort', () => record({ isStopped: true }));
      const polling = setInterval(() => {
        const request = readStopFile(dirname(stateFile));
        if (request === FORCE) stop.force();
        else if (request !== null) stop.request(request);
      }, POLL_MS).unref();
      return { [Symbol.dispose]: () => clearInterval(polling) };
    },
  };
}

/** Returns the reason for which a job is asked to stop, or null if it is not. */
export function readStopFile(folder: string): string | null {
  const file = join(folder, STOP_FILE);
  try {
    return readFileSync(file, 'utf8').trim() || `found ${file}`;
  } catch {
    return null;
  }
}

/** A state file has one JSON object in each line, and later keys replace earlier ones. */
export function appendState(file: string, state: object): void {
  try {
    appendFileSync(file, `${JSON.stringify(state)}\n`);
  } catch {
    // A full disk must not end the training. The relay that started the task still learns its exit code.
  }
}
