import type { Hyperparameters } from '../scalars.ts';
import { type MlflowCall, MlflowError } from './client.ts';

export interface RunDescription {
  /** Identifies the training across resumes. Unlike MLflow's own id, it is known while the server is down. */
  readonly key: string;
  /** The `key` of the run from which this one was forked. */
  readonly parentKey?: string | undefined;
  /** Identifies the folders in which this training has run. The last is this job's. */
  readonly owners?: readonly string[] | undefined;
  /** The step from which this job continues another folder's run. */
  readonly resumedStep?: number | undefined;
  /** Gives this job a new key, because another continuation of the training has taken its run. */
  readonly fork?: () => RunDescription;
  readonly name: string;
  /** The name of the experiment, which is created if it is missing. An `experimentId` takes precedence. */
  readonly experiment: string;
  readonly experimentId?: string | undefined;
  /** The name that the experiment with `experimentId` must have, if the user gave both. */
  readonly requiredName?: string | undefined;
  readonly parameters: Hyperparameters;
  readonly tags: Readonly<Record<string, string | undefined>>;
  readonly startedAtMs: number;
}

interface KeyValue {
  readonly key: string;
  readonly value: string;
}

interface Run {
  readonly info: { readonly run_id: string; readonly experiment_id: string; readonly status?: string };
  readonly data?: {
    readonly tags?: readonly KeyValue[];
    readonly params?: readonly KeyValue[];
    readonly metrics?: readonly { readonly step?: number }[];
  };
}

const KEY_TAG = 'circlet.key';
const OWNER_TAG = 'circlet.owner';
/** These are MLflow's limits. */
const MAX_PARAMETERS_IN_BATCH = 100;
const MAX_KEY_LENGTH = 250;
const MAX_VALUE_LENGTH = 5_000;

/** Replaces the characters that MLflow refuses in a name. */
export function mlflowKey(name: string): string {
  return name.replaceAll(/[^\p{L}\p{N}_./ -]/gu, '_').slice(0, MAX_KEY_LENGTH);
}

/** Finds or creates the MLflow run of a training, and logs its parameters. It can be repeated after any failure. */
export async function openRun(call: MlflowCall, description: RunDescription): Promise<Run['info']> {
  const { key, name, experiment, experimentId: givenId, requiredName, parameters, tags, startedAtMs } = description;
  const experimentId = await (givenId === undefined
    ? openExperiment(call, experiment)
    : checkExperiment(call, givenId, requiredName));
  const find = async (wanted: string): Promise<Run | undefined> => {
    const search = { experiment_ids: [experimentId], filter: `tags."${KEY_TAG}" = '${wanted}'`, max_results: 1 };
    return (await call<{ runs?: Run[] }>('runs/search', search)).runs?.[0];
  };
  const { parentKey, owners, resumedStep = Infinity, fork } = description;
  const found = await find(key);
  // Another resume of the same checkpoint has earned the scores that stand there.
  const isAhead = found?.info.status === 'FINISHED' && found.data?.metrics?.some(({ step = 0 }) => step > resumedStep);
  if (fork && (isAhead || hasOtherOwner(found, owners))) return await openRun(call, fork());
  const parent = parentKey === undefined ? undefined : await find(parentKey);
  const creation = {
    experiment_id: experimentId,
    run_name: name,
    start_time: startedAtMs,
    tags: [{ key: KEY_TAG, value: key }],
  };
  const { info, data } = found ?? (await call<{ run: Run }>('runs/create', creation)).run;
  const { run_id } = info;
  if (found !== undefined) await call('runs/update', { run_id, status: 'RUNNING' });

  // MLflow's parameters cannot change, so a value that a resume has changed becomes a tag.
  const logged = new Map(data?.params?.map((parameter) => [parameter.key, parameter.value]));
  const all = Object.entries(parameters).map(([at, value]) => ({
    key: mlflowKey(at),
    value: String(value).slice(0, MAX_VALUE_LENGTH),
  }));
  const fresh = all.filter((parameter) => !logged.has(parameter.key));
  const changed = all.filter(
    ({ key: at, value }) => (tagOf(found, mlflowKey(`resumed.${at}`)) ?? logged.get(at) ?? value) !== value,
  );
  const allTags = [
    ...Object.entries({ ...tags, [OWNER_TAG]: owners?.at(-1), 'mlflow.parentRunId': parent?.info.run_id }).flatMap(
      ([tag, value]) => (value === undefined ? [] : { key: tag, value }),
    ),
    ...changed.map((parameter) => ({ ...parameter, key: mlflowKey(`resumed.${parameter.key}`) })),
  ];
  for (const [field, entries] of [
    ['params', fresh],
    ['tags', allTags],
  ] as const) {
    for (let at = 0; at < entries.length; at += MAX_PARAMETERS_IN_BATCH) {
      await call('runs/log-batch', { run_id, [field]: entries.slice(at, at + MAX_PARAMETERS_IN_BATCH) });
    }
  }
  return info;
}

/** Tells whether a job in another folder has opened the run since this job did. MLflow has no lock to prevent that. */
export async function isTaken(call: MlflowCall, runId: string, owners: RunDescription['owners']): Promise<boolean> {
  return hasOtherOwner((await call<{ run?: Run }>(`runs/get?run_id=${runId}`)).run, owners);
}

/** A resume that has failed leaves the run to the next one. */
function hasOtherOwner(run: Run | undefined, owners: RunDescription['owners'] = []): boolean {
  const owner = tagOf(run, OWNER_TAG);
  return owner !== undefined && !owners.includes(owner) && run?.info.status !== 'FAILED';
}

function tagOf(run: Run | undefined, name: string): string | undefined {
  return run?.data?.tags?.find(({ key }) => key === name)?.value;
}

/** Returns the id of an experiment that exists. Like MLflow's own client, it refuses an id and a name that disagree. */
async function checkExperiment(call: MlflowCall, id: string, requiredName: string | undefined): Promise<string> {
  const endpoint = `experiments/get?experiment_id=${encodeURIComponent(id)}`;
  const { experiment } = await call<{ experiment: { name: string } }>(endpoint).catch((error: unknown) => {
    if (!(error instanceof MlflowError) || error.code === undefined) throw error;
    throw new Error(`${error.message}. Correct MLFLOW_EXPERIMENT_ID, which is ${id}, and resume the run`);
  });
  if (requiredName === undefined || requiredName === experiment.name) return id;
  throw new Error(
    `MLFLOW_EXPERIMENT_ID is ${id}, the experiment '${experiment.name}', but MLFLOW_EXPERIMENT_NAME is '${requiredName}'. Unset one of them, and resume the run`,
  );
}

async function openExperiment(call: MlflowCall, name: string): Promise<string> {
  const ignore = (code: string) => (error: unknown) => {
    if (error instanceof MlflowError && error.code === code) return null;
    throw error;
  };
  const find = async (): Promise<string> => {
    const endpoint = `experiments/get-by-name?experiment_name=${encodeURIComponent(name)}`;
    return (await call<{ experiment: { experiment_id: string } }>(endpoint)).experiment.experiment_id;
  };
  const id = await find().catch(ignore('RESOURCE_DOES_NOT_EXIST'));
  if (id !== null) return id;
  // Another run of the same sweep may create it first.
  await call('experiments/create', { name }).catch(ignore('RESOURCE_ALREADY_EXISTS'));
  return await find();
}
