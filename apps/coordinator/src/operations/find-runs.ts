import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { commandLine, UsageError } from '@circlet/common';
import { followLatest } from '@circlet/common/system';
import { diskAccess, holdsRun, type RunAccess } from '../cluster/status/run-facts.ts';
import type { RunView } from '../cluster/status/run-summary.ts';

/** A run that `circlet status` or `circlet stop` has looked up. */
export interface FoundRun {
  /** Returns null if there is no run, or no longer. */
  look(): Promise<RunView | null>;
  /** Asks a job of the run to stop. `job` is undefined if none has written a status. */
  requestStop(job: string | undefined, reason: string): Promise<void>;
}

/** Runs are looked for this many folders below `--runs`, which covers sweeps and the working folders of S3. */
const MAX_DEPTH = 5;
/** These folders below `--runs` hold no runs of their own. */
const OTHER_FOLDERS = /^(?:\..*|ssh-logs|s3-resumed|node_modules)$/;

/** Looks up a run by its folder, its name within `runs`, or its `s3://` URL. @throws UsageError */
export async function findRun(name: string, runs: string): Promise<FoundRun> {
  if (name.startsWith('s3://')) {
    const { bucketAccess } = await import('../cluster/status/bucket-access.ts');
    return foundRun(name.replace(/\/+$/, ''), bucketAccess(name));
  }
  const paths = [resolve(name), resolve(runs, name)].map((path) => realPathOf(followLatest(path)));
  const folder = paths.find(holdsRun) ?? (paths[0] as string);
  return foundRun(folder, diskAccess(folder));
}

/** Returns all runs below a folder. @throws UsageError */
export function findAllRuns(runs: string): FoundRun[] {
  if (runs.startsWith('s3://')) {
    throw new UsageError(`--runs: expected a local folder, got ${runs}. Name one run instead, as in ${runs}/NAME.`);
  }
  return runFoldersIn(resolve(runs), MAX_DEPTH).map((folder) => foundRun(folder, diskAccess(folder)));
}

export function noRunError(name: string, runs: string): UsageError {
  return new UsageError(
    `There is no run at ${name}. A job that still waits for its nodes has written nothing yet, and one that ends before its first checkpoint leaves no folder. A run without a shared disk is on its coordinator’s host. ${commandLine('status')} lists the runs in ${runs} (--runs).`,
  );
}

function foundRun(run: string, access: RunAccess): FoundRun {
  return {
    async look() {
      const facts = await access.read();
      return facts === null ? null : { run, facts };
    },
    async requestStop(job, reason) {
      if (job !== undefined) await access.requestStop({ job, reason });
    },
  };
}

/** A link such as `runs/latest` may move to another run while a command waits. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : path;
}

function runFoldersIn(folder: string, depth: number): string[] {
  if (holdsRun(folder)) return [folder];
  try {
    const entries = depth === 0 ? [] : readdirSync(folder, { withFileTypes: true });
    return entries
      .filter((entry) => entry.isDirectory() && !OTHER_FOLDERS.test(entry.name))
      .flatMap(({ name }) => runFoldersIn(join(folder, name), depth - 1));
  } catch {
    // The folder is missing, or belongs to another user.
    return [];
  }
}
