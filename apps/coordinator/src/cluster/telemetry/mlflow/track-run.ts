import { createHash, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { CIRCLET_VERSION, messageOf } from '@circlet/common';
import { timestampMs } from '@circlet/common/internal/clocks';
import * as z from 'zod';
import type { Reporter } from '../../output/reporter.ts';
import { MLFLOW_FILE } from '../../run-folder/file-names.ts';
import { readJsonFile } from '../../run-folder/json-file.ts';
import type { RunDirectory } from '../../run-folder/run-directory.ts';
import type { Lineage } from '../../settings/lineage.ts';
import type { Hyperparameters } from '../scalars.ts';
import type { MlflowTarget } from './client.ts';
import { type MlflowLog, mlflowLog } from './mlflow-log.ts';
import type { RunDescription } from './open-run.ts';

export interface TrackingOptions {
  /** It is undefined without `--mlflow`. A stored file never decides where a run's data is sent. */
  readonly target: MlflowTarget | undefined;
  readonly directory: Pick<RunDirectory, 'path' | 'write'>;
  readonly lineage?: Lineage | undefined;
  readonly codeHash?: string | undefined;
  readonly recipeName: string;
  readonly hyperparameters: () => Hyperparameters;
  readonly reporter: Pick<Reporter, 'note' | 'warn'>;
  /** Is called if a resume turns out to be a fork, because another one continues the run in MLflow. */
  readonly onFork?: (origin: Pick<Lineage, 'forkedFrom' | 'forkedAtStep'>) => void;
}

/** This many keep the file below its size limit. */
const MAX_OWNERS = 1_000;

const TRACKING = {
  what: 'the key of an MLflow run',
  schema: z.object({
    key: z.uuid(),
    experiment: z.string().min(1),
    experimentId: z.string().min(1).optional(),
    parentKey: z.uuid().optional(),
    owners: z.array(z.string()).optional(),
  }),
  maxBytes: 65_536,
};

type Tracking = z.infer<typeof TRACKING.schema>;

/**
 * Starts logging to MLflow, in the same MLflow run as before a resume or a failover. A fork gets a run of its own.
 * Returns null without a target.
 */
export function trackRun(options: TrackingOptions): MlflowLog | null {
  const { target, directory, lineage, codeHash, recipeName, hyperparameters, reporter } = options;
  const { resumed = null, replacesAttempt = false } = lineage ?? {};
  const own = readTracking(directory.path, reporter);
  const inherited = resumed === null ? null : readTracking(resumed.run, reporter);
  const continued = (replacesAttempt ? null : own) ?? (resumed?.isFork === true ? null : inherited);
  if (own === null && inherited === null && target === undefined) return null;
  const owner = createHash('sha256').update(directory.path).digest('hex').slice(0, 16);
  const begin = (parent: Tracking | null): Tracking => ({
    ...(target?.experiment === undefined ? (parent ?? { experiment: recipeName }) : { experiment: target.experiment }),
    key: randomUUID(),
    parentKey: parent?.key,
  });
  const save = (chosen: Tracking): Tracking => {
    const owners = [...(chosen.owners ?? []).filter((other) => other !== owner), owner].slice(-MAX_OWNERS);
    // A resume keeps the earlier id unless it is given another, with which the user corrects an id that did not exist.
    const saved = { ...chosen, owners, experimentId: target?.experimentId ?? chosen.experimentId };
    directory.write(MLFLOW_FILE, `${JSON.stringify(saved, null, 2)}\n`);
    return saved;
  };
  let tracking = save(continued ?? begin(inherited));
  let [parent, forkedAtStep] = [lineage?.forkedFrom, lineage?.forkedAtStep];
  if (target === undefined) {
    reporter.warn(
      'this run was logged to MLflow, which will lack the following steps. To log them, pass --mlflow=URL again.',
    );
    return null;
  }
  const startedAtMs = timestampMs();
  const fork = (): RunDescription => {
    reporter.note('A job in another folder has continued this run in MLflow, so this job gets a run of its own.');
    tracking = save(begin(tracking));
    if (resumed !== null) {
      [parent, forkedAtStep] = [resumed.name, resumed.step];
      options.onFork?.({ forkedFrom: parent, forkedAtStep });
    }
    return describe();
  };
  const describe = (): RunDescription => ({
    ...tracking,
    name: basename(directory.path),
    requiredName: target.experimentId && target.experiment,
    parameters: hyperparameters(),
    tags: {
      'circlet.folder': directory.path,
      'circlet.version': CIRCLET_VERSION,
      'circlet.codeHash': codeHash,
      'circlet.build': process.env['CIRCLET_BUILD'],
      'circlet.forkedFrom': parent,
      'circlet.forkedAtStep': forkedAtStep?.toString(),
    },
    startedAtMs,
    resumedStep: tracking.key === inherited?.key ? resumed?.step : undefined,
    fork,
  });
  return mlflowLog({ target, describe, note: (text) => reporter.note(text), warn: (text) => reporter.warn(text) });
}

function readTracking(folder: string, reporter: TrackingOptions['reporter']): Tracking | null {
  const path = join(folder, MLFLOW_FILE);
  try {
    return existsSync(path) ? readJsonFile(path, TRACKING) : null;
  } catch (error) {
    reporter.warn(`${messageOf(error)}. The earlier run in MLflow cannot be continued.`);
    return null;
  }
}
