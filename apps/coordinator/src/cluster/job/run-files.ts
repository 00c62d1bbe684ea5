import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { checkpointName, DETECTOR_FILE, TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import { revokePermits } from '@circlet/checkpoint/internal';
import { messageOf, readTextFile, removePartials } from '@circlet/common';
import { isPassingFault } from '@circlet/common/internal';
import { rmSync } from '@circlet/common/internal/files';
import { removeKeys } from '../failover/keys-file.ts';
import type { Predecessor } from '../failover/predecessor.ts';
import { claimIncarnation, type StateFile } from '../failover/state-file.ts';
import type { Report } from '../output/report.ts';
import { MAX_REPORT_BYTES } from '../run-folder/limits.ts';
import { storedDevices } from '../report/run-files-format.ts';
import { SUMMARY_FILE } from '../report/summary-file.ts';
import {
  CHOSEN_FOLDER,
  EARLIER_EVENTS_FILE,
  KEYS_FILE,
  STATE_FILE_NAME,
  TRAINED_RECIPE_FILE,
} from '../run-folder/file-names.ts';
import { tryParseJson } from '../run-folder/json-file.ts';
import { removeRun } from '../run-folder/own-files.ts';
import { runEventsText } from '../run-folder/run-events.ts';
import { formatJobRecipe, type JobOptions } from './job-options.ts';
import { keepFile } from './keep-models.ts';
import { writeRecipe } from './recipe-files.ts';
import { createRunDirectory, type RunDirectory, runDirectoryAt } from '../run-folder/run-directory.ts';

// These functions manage a run's folder. Its failover files hold the state and the connection keys with which a new
// coordinator can replace a killed one. Each coordinator of a run has a number, its `incarnation`.

/**
 * Returns the run folder. It is a new one, unless an earlier attempt is continued in place or this coordinator takes
 * over the folder of a killed one.
 * @throws UsageError
 */
export function openRunDirectory(
  { runs, runUrl, recipe, resumesInPlace, resumedRun, scheduled }: JobOptions,
  predecessor: Predecessor | null,
): RunDirectory {
  const now = (): Date => new Date();
  if (predecessor === null) {
    const directory =
      resumesInPlace === true && runs.path !== undefined
        ? reopen(runDirectoryAt(runs.path, null, now))
        : createRunDirectory({ ...runs, url: runUrl, recipeName: recipe.name, resumedRun, now });
    if ((runs.isLatest ?? scheduled?.overSsh?.isLatest) !== true) return directory;
    return runDirectoryAt(directory.path, { root: runs.root, isMade: false }, now);
  }
  const { incarnation, state } = predecessor;
  const { runDirectory } = state.membership.settings;
  claimIncarnation(runDirectory, incarnation + 1);
  // Without --run-dir, `root` holds the `latest` link. This process did not create `root`, so never removes it.
  return runDirectoryAt(runDirectory, runs.path === undefined ? { root: runs.root, isMade: false } : null, now);
}

/**
 * Reads the files that a restart changes before its workers have seen the data. The result writes them back, for the
 * case that the workers refuse the command.
 */
export function rememberEarlierFiles(
  { runs: { path }, resumesInPlace }: JobOptions,
  warn: (text: string) => void,
): (directory: RunDirectory) => void {
  if (resumesInPlace !== true || path === undefined) return () => undefined;
  const files = ['recipe.yaml', TRAINED_RECIPE_FILE, 'run.json', 'report.json', SUMMARY_FILE]
    .filter((name) => existsSync(join(path, name)))
    .map((name) => [name, readFileSync(join(path, name))] as const);
  return (directory) => {
    try {
      for (const [name, bytes] of files) directory.write(name, bytes);
    } catch (error) {
      warn(messageOf(error));
    }
  };
}

/** Removes an earlier attempt's failover state and keys, and the summary of its model's embeddings, now outdated. */
function reopen(directory: RunDirectory): RunDirectory {
  const { path } = directory;
  const stale = readdirSync(path).filter(
    (name) => STATE_FILE_NAME.test(name) || name === KEYS_FILE || name === SUMMARY_FILE,
  );
  revokePermits(path);
  stale.forEach((name) => rmSync(join(path, name)));
  // A finished run that gets more steps is unfinished again. Its report is rewritten instead of deleted, because the
  // copy in an S3 bucket would outlive a deletion.
  if (existsSync(join(path, 'report.json'))) {
    const report = readTextFile('the report of a run', join(path, 'report.json'), MAX_REPORT_BYTES);
    directory.write('report.json', report.replace(/^ {2}"complete": true/m, '  "complete": false'));
  }
  return directory;
}

/** Copies a model that won among candidates, because no checkpoint has its weights. Returns its new folder, or null. */
export async function keepChosenModel({ path }: RunDirectory): Promise<string | null> {
  const file = join(path, 'report.json');
  if (!existsSync(file)) return null;
  const report = tryParseJson(readTextFile('the report of a run', file, MAX_REPORT_BYTES)) as Report | undefined;
  // A damaged report may have had candidates.
  const { candidates, steps } = report ?? { candidates: [], steps: 0 };
  if (candidates === undefined) return null;
  const first = join(path, CHOSEN_FOLDER, checkpointName(steps));
  let folder = first;
  // A run that has gone back to a checkpoint may choose twice after the same number of steps.
  for (let number = 2; existsSync(join(folder, 'model.safetensors')); number++) folder = `${first}-${number}`;
  for (const name of ['recipe.yaml', TRAINING_RECORD_FILE, DETECTOR_FILE, 'model.safetensors'])
    await keepFile(join(path, name), folder, copyFile);
  return folder;
}

/**
 * Withdraws an earlier attempt's scores before its model is replaced, so that they never stand beside other weights,
 * even if this attempt is killed before its own report. Returns whether the folder had any.
 */
export async function withdrawScores(directory: RunDirectory): Promise<boolean> {
  const file = join(directory.path, 'report.json');
  if (!existsSync(file)) return false;
  await removeRun(directory.path, 'report');
  rmSync(join(directory.path, SUMMARY_FILE), { force: true });
  const report = JSON.parse(readTextFile('the report of a run', file, MAX_REPORT_BYTES)) as object;
  const withdrawn = {
    scores: null,
    threshold: null,
    modelStep: null,
    margins: undefined,
    cmc: undefined,
    candidates: undefined,
    verification: undefined,
    lastVerification: undefined,
  };
  directory.write('report.json', `${JSON.stringify({ ...report, ...withdrawn }, null, 2)}\n`);
  return true;
}

/** Writes recipe.yaml and run.json, and copies a resumed run's training record and events. */
export function writeRunSettings(options: JobOptions, directory: RunDirectory): void {
  const { numWorkers, numMicroBatches, local, resumePath: checkpointPath, circletVersion, access } = options;
  if (options.detector !== undefined) directory.write(DETECTOR_FILE, options.detector);
  writeRecipe(directory, formatJobRecipe(options));
  const recordPathOrEmpty = options.resumedRun == null ? '' : join(options.resumedRun, TRAINING_RECORD_FILE);
  if (existsSync(recordPathOrEmpty)) directory.write(TRAINING_RECORD_FILE, readFileSync(recordPathOrEmpty, 'utf8'));
  if (options.resumedRun != null && options.resumesInPlace !== true)
    directory.write(EARLIER_EVENTS_FILE, runEventsText(options.resumedRun));
  const settings = {
    circlet: circletVersion,
    codeHash: options.membership.codeHash,
    // In a clone this names the build, which also covers the coordinator's sources.
    build: process.env['CIRCLET_BUILD'],
    node: process.version,
    workers: numWorkers,
    wantedWorkers: options.wantedWorkers,
    shards: numMicroBatches,
    threadsPerWorker: local?.threads ?? null,
    gpus: local?.gpus ?? [],
    // `observeRun` adds this job's devices when the workers have reported them.
    devices: options.resumedRun == null ? [] : storedDevices(options.resumedRun),
    security: access.mode,
    resumedFrom: checkpointPath === '' ? null : checkpointPath,
    forkedFrom: options.lineage?.forkedFrom,
    forkedAtStep: options.lineage?.forkedAtStep,
    // A restart must match these: --resume as it was typed, and the flags from which `circlet train` chose the recipe.
    ...(options.resumeFlag == null ? {} : { resumeFlag: options.resumeFlag }),
    xlaFailure: options.xlaFailure,
    chosenWith: options.chosenWith,
    startedAt: new Date().toISOString(),
  };
  directory.write('run.json', `${JSON.stringify(settings, null, 2)}\n`);
}

/** Removes the failover state, the keys, the writer's permit and unfinished files of a run that has ended. */
export function removeFailoverFiles(file: StateFile, { path }: RunDirectory): void {
  try {
    file.remove();
    removeKeys(path);
    revokePermits(path);
    removePartials(path);
  } catch (error) {
    // A disk that is away must not hide how the run has ended.
    if (!isPassingFault(error)) throw error;
  }
}
