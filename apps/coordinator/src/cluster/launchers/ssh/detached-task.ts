import { appendFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { UsageError } from '@circlet/common';
import type { SshJob } from '../../job/job-options.ts';
import { STOP_FILE } from '../../run-folder/file-names.ts';
import { readIfPresent } from '../../run-folder/status-file.ts';
import { claimOf } from '../../status/restart-rules.ts';
import { accessOf, runNamed } from '../../status/run-access.ts';
import type { TaskStop } from '../task-stop.ts';
import { contactName, FORCE, type TaskPlace, type TaskState } from './messages.ts';

/** The relay passes a task its place and the path of its state file in this variable, as JSON. */
export const TASK_VARIABLE = 'CIRCLET_SSH_TASK';

const POLL_MS = 250;

/** This process, if `--hosts` has started it. */
export interface DetachedTask extends SshJob {
  readonly place: TaskPlace;
  /** Adds to the state that the launcher sees. */
  record(state: TaskState): void;
  /** Passes the requests of the stop file in the job's folder to `stop`. */
  obey(stop: TaskStop): Disposable;
  /**
   * Before a restart, stops this task if `circlet stop` has named the job meanwhile.
   * @throws UsageError if another job has resumed the run
   */
  checkClaim(runDir: string | undefined, stop: TaskStop): Promise<void>;
}

/** Returns null unless `--hosts` has started this process. Child processes do not inherit that. */
export function takeDetachedTask(environment: NodeJS.ProcessEnv): DetachedTask | null {
  const text = environment[TASK_VARIABLE];
  if (text === undefined) return null;
  delete environment[TASK_VARIABLE];
  const { place, stateFile } = JSON.parse(text) as { place: TaskPlace; stateFile: string };
  const { job, isLatest, needs } = place;
  const folder = dirname(stateFile);
  const record = (state: TaskState): void => appendState(stateFile, state);
  const ask = (stop: TaskStop, reason: string): void => {
    if (!stop.isAsked) record({ stopReason: reason });
    stop.isAsked = true;
    stop.request(reason);
  };
  process.on('exit', (code) => record({ end: { code } }));
  return {
    place,
    job,
    isLatest,
    needs,
    launcher: { ...place.launcher, folder, contactFile: join(folder, contactName(place.nodeRank)) },
    record,
    obey(stop) {
      const poll = (): void => {
        const request = readStopFile(folder);
        if (request === FORCE) stop.force();
        else if (request !== null) ask(stop, request);
      };
      poll();
      const polling = setInterval(poll, POLL_MS).unref();
      return { [Symbol.dispose]: () => clearInterval(polling) };
    },
    async checkClaim(runDir, stop) {
      if (runDir === undefined || !place.hadRun) return;
      const access = await accessOf(runNamed(runDir));
      const claim = claimOf(job, await access.read());
      if (claim.kind === 'stopped') ask(stop, claim.reason);
      if (claim.kind !== 'superseded') return;
      record({ isSuperseded: true });
      throw new UsageError(`Another job has resumed ${runDir} in ${claim.folder}, so this job must not go on.`);
    },
  };
}

/** Returns the reason for which a job is asked to stop, or null if it is not. `folder` is the job's folder for logs. */
export function readStopFile(folder: string): string | null {
  const file = join(folder, STOP_FILE);
  const text = readIfPresent(file);
  return text === null ? null : text.trim() || `found ${file}`;
}

/** A state file has one JSON object in each line, and later keys replace earlier ones. */
export function appendState(file: string, state: object): void {
  try {
    appendFileSync(file, `${JSON.stringify(state)}\n`);
  } catch {
    // A full disk must not end the training. The relay that started the task still learns its exit code.
  }
}
