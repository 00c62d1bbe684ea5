import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { CIRCLET_VERSION, messageOf } from '@circlet/common';
import * as z from 'zod';
import type { Reporter } from '../../output/reporter.ts';
import { MLFLOW_FILE } from '../../run-folder/file-names.ts';
import { readJsonFile } from '../../run-folder/json-file.ts';
import type { RunDirectory } from '../../run-folder/run-directory.ts';
import type { Hyperparameters } from '../scalars.ts';
import type { MlflowTarget } from './client.ts';
import { type MlflowLog, mlflowLog } from './mlflow-log.ts';

export interface TrackingOptions {
  /** It is undefined without `--mlflow`. A stored file never decides where a run's data is sent. */
  readonly target: MlflowTarget | undefined;
  readonly directory: Pick<RunDirectory, 'path' | 'write'>;
  /** The folder of the run that this one resumes. */
  readonly resumedRun: string | null;
  readonly recipeName: string;
  readonly hyperparameters: () => Hyperparameters;
  readonly reporter: Pick<Reporter, 'note' | 'warn'>;
}

const TRACKING = {
  what: 'the key of an MLflow run',
  schema: z.object({ key: z.uuid(), experiment: z.string().min(1), experimentId: z.string().min(1).optional() }),
  maxBytes: 65_536,
};

/** Starts logging to MLflow, in the same MLflow run as before a resume or a failover. Returns null without a target. */
export function trackRun(options: TrackingOptions): MlflowLog | null {
  const { target, directory, recipeName, hyperparameters, reporter } = options;
  const earlier = readTracking(options);
  if (earlier === null && target === undefined) return null;
  const tracking = {
    ...(earlier ?? { key: randomUUID(), experiment: target?.experiment ?? recipeName }),
    // A resume keeps the earlier id unless it is given another, with which the user corrects an id that did not exist.
    ...(target?.experimentId !== undefined && { experimentId: target.experimentId }),
  };
  directory.write(MLFLOW_FILE, `${JSON.stringify(tracking, null, 2)}\n`);
  if (target === undefined) {
    reporter.warn(
      'this run was logged to MLflow, which will lack the following steps. To log them, pass --mlflow=URL again.',
    );
    return null;
  }
  const tags = { 'circlet.folder': directory.path, 'circlet.version': CIRCLET_VERSION };
  const run = {
    ...tracking,
    name: basename(directory.path),
    requiredName: target.experimentId && target.experiment,
    tags,
    startedAtMs: Date.now(),
  };
  return mlflowLog({
    target,
    describe: () => ({ ...run, parameters: hyperparameters() }),
    note: (text) => reporter.note(text),
    warn: (text) => reporter.warn(text),
  });
}

function readTracking({ directory, resumedRun, reporter }: TrackingOptions): z.infer<typeof TRACKING.schema> | null {
  const folders = [directory.path, ...(resumedRun === null ? [] : [resumedRun])];
  const path = folders.map((folder) => join(folder, MLFLOW_FILE)).find(existsSync);
  try {
    return path === undefined ? null : readJsonFile(path, TRACKING);
  } catch (error) {
    reporter.warn(`${messageOf(error)}. The earlier run in MLflow cannot be continued.`);
    return null;
  }
}
