import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeCheckpoint } from '@circlet/checkpoint';
import { formatRecipe } from '@circlet/recipe';
import { failure, usageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { eventReporter } from '../../src/cluster/output/json-reporter.ts';
import { LAUNCH_DEFAULTS } from '../../src/operations/coordinate.ts';
import { type LaunchFlags, resolveLaunch } from '../../src/operations/resolve-launch.ts';
import { effectiveRecipe, writtenRecipe } from '../../src/cluster/settings/effective-recipe.ts';
import { launch } from '../../src/operations/launch.ts';
import { exitCodeOf } from '../../src/errors.ts';
import { electLeader } from '../../src/cluster/launchers/placement.ts';
import { earlierAttempt, isAlreadyDone, originalResume, stepsOnThisNode } from '../../src/cluster/launchers/restart.ts';
import { forwardedVariables } from '../../src/cluster/launchers/ssh/launch.ts';
import { idleNodesWarning, resolveTask } from '../../src/cluster/launchers/task.ts';
import { TRAINED_RECIPE_FILE } from '../../src/cluster/run-folder/file-names.ts';
import { offerOf } from '../support/offer.ts';

let runs = '';
let runDir = '';
beforeEach(() => {
  runs = mkdtempSync(join(tmpdir(), 'circlet-restart-'));
  runDir = join(runs, 'job');
});
afterEach(() => rmSync(runs, { recursive: true }));

function recipeOf(flags: { readonly steps?: string; readonly epochs?: string }) {
  const written = writtenRecipe('emoji-quickstart', flags, undefined);
  return [effectiveRecipe(written, flags, 'fp32'), written] as const;
}

/** Writes a finished run of two epochs with ten steps each. */
async function finishedRun(folder: string, facts: object = {}): Promise<void> {
  const recipe = formatRecipe(recipeOf({ epochs: '2' })[0]);
  const state = { step: 20, epoch: 2, recipe, sampler: { step: 20 }, random: {}, metadata: {} };
  await writeCheckpoint(join(folder, 'checkpoints'), { ...state, model: new Map(), optimizer: new Map() });
  writeFileSync(join(folder, 'recipe.yaml'), recipe);
  writeFileSync(join(folder, 'run.json'), JSON.stringify(facts));
  writeFileSync(join(folder, 'report.json'), JSON.stringify({ complete: true }));
}

describe('a restart', () => {
  it('may lengthen a run, but not end before its checkpoint', async () => {
    await finishedRun(runDir);
    const earlier = await earlierAttempt(runDir);
    const isDone = (flags: object) => earlier !== null && isAlreadyDone(earlier, ...recipeOf(flags));
    expect([isDone({ epochs: '2' }), isDone({ epochs: '3' })]).toEqual([true, false]);
    expect(() => isDone({ epochs: '1.5' })).toThrow(usageError('20', '15'));
    expect(() => isDone({ epochs: '3', steps: '19' })).toThrow(usageError('20', '19'));
  });

  it('blames the node for missing data that the run has trained on, and the command for any other', async () => {
    await finishedRun(runDir);
    const images = join(runs, 'images');
    mkdirSync(images);
    const trained = effectiveRecipe(writtenRecipe('photos-quickstart', { data: images }), {}, 'fp32');
    writeFileSync(join(runDir, 'recipe.yaml'), formatRecipe(trained));
    const restart = (data: string) => {
      const userFlags = { ...LAUNCH_DEFAULTS, runs, runDir, data, device: 'cpu' } as LaunchFlags;
      const reporter = eventReporter(() => undefined, Date.now);
      return resolveLaunch(
        { userFlags, command: 'launch', reporter, scheduled: undefined, continuesInPlace: true },
        undefined,
      );
    };
    await restart(images);
    rmSync(images, { recursive: true });
    await expect(restart(images)).rejects.toEqual(failure('CIRCLET_COORDINATOR_NODE_FAULT', images));
    await expect(restart(join(runs, 'typo'))).rejects.toEqual(usageError('typo'));
  });

  it('keeps the rates of a stored run, while a new run drops them at a milestone inside its warm-up', async () => {
    const set = ['schedule={ kind: step, milestones: [0.1], warmupEpochs: 1 }'];
    const resolvedSchedule = async () => {
      const userFlags = { ...LAUNCH_DEFAULTS, runs, runDir, data: runs, device: 'cpu', set } as LaunchFlags;
      const reporter = eventReporter(() => undefined, Date.now);
      const request = { userFlags, command: 'launch', reporter, scheduled: undefined, continuesInPlace: true } as const;
      return (await resolveLaunch(request, undefined)).recipe.schedule;
    };
    expect(await resolvedSchedule()).toMatchObject({ dropsInWarmup: true });
    await finishedRun(runDir);
    const trained = effectiveRecipe(writtenRecipe('photos-quickstart', { data: runs, set }), {}, 'fp32');
    writeFileSync(join(runDir, 'recipe.yaml'), formatRecipe(trained));
    expect(await resolvedSchedule()).toEqual(trained.schedule);
  });

  it('says how to continue unchanged, with flags that every training command has', async () => {
    await finishedRun(runDir);
    const earlier = (await earlierAttempt(runDir))!;
    expect(() => isAlreadyDone(earlier, ...recipeOf({ epochs: '2', lr: '0.123' }))).toThrow(
      usageError('give its --run-dir to --resume too', 'leave out --recipe and the flags that change it'),
    );
  });

  it('may change which checkpoints are kept', async () => {
    await finishedRun(runDir);
    const [recipe, written] = recipeOf({ epochs: '3' });
    const checkpoints = { ...recipe.checkpoints, keep: 1, everySteps: 7 };
    expect(isAlreadyDone((await earlierAttempt(runDir))!, { ...recipe, checkpoints }, written)).toBe(false);
  });

  it('resumes with the recipe that was trained, if the pretrained model has won', async () => {
    await finishedRun(runDir);
    const trained = join(runDir, TRAINED_RECIPE_FILE);
    writeFileSync(trained, formatRecipe(recipeOf({ epochs: '2' })[0]));
    expect((await earlierAttempt(runDir))?.resume?.recipe).toBe(trained);
  });

  it('keeps the original --resume, and refuses another', async () => {
    await finishedRun(runDir, { resumeFlag: 's3://bucket/first' });
    const earlier = await earlierAttempt(runDir);
    for (const flags of [{}, { resume: 's3://bucket/first/' }, { resume: runDir }, { resume: 'job' }]) {
      expect(originalResume(earlier, { runs, runDir, ...flags })).toBe('s3://bucket/first');
    }
    expect(() => originalResume(earlier, { runs, runDir, resume: 'other' })).toThrow(usageError('other', '--run-dir'));
    expect(originalResume(null, { runs, runDir, resume: 'other' })).toBe('other');
  });

  it('is led by the node with the run, or else by the one with --resume', async () => {
    await finishedRun(join(runs, 's3/bucket/run'));
    await finishedRun(join(runs, 'first'));
    const withRun = stepsOnThisNode({ runs, runDir: 's3://bucket/run', resume: 'elsewhere' });
    const withResumed = stepsOnThisNode({ runs, runDir, resume: 'first' });
    const offers = [{}, withResumed, withRun].map((steps, rank) => offerOf({ rank, ...steps }));
    expect([electLeader(offers).rank, electLeader(offers.slice(0, 2)).rank]).toEqual([2, 1]);
  });

  it('follows an outage of object storage', () => {
    const causedBy = (code: string) =>
      Object.assign(new Error('x', { cause: Object.assign(new Error('y'), { code }) }), {
        code: 'CIRCLET_DATA_STORAGE',
      });
    expect(['CIRCLET_STORAGE_UNAVAILABLE', 'CIRCLET_STORAGE_REFUSED'].map(causedBy).map(exitCodeOf)).toEqual([1, 2]);
  });
});

it('trains alone in the shell of srun --pty, but not in the tasks of an srun from there', () => {
  const shell = {
    ...{ SLURM_JOB_ID: '7', SLURM_STEP_ID: '0', SLURM_PROCID: '0', SLURM_STEP_NUM_TASKS: '4' },
    ...{ SLURM_STEP_NODELIST: 'n[1-4]', SLURM_PTY_PORT: '4000' },
  };
  const [alone, nested] = [true, false].map((hasTerminal) => resolveTask(shell, {}, () => hasTerminal));
  expect([alone?.size, nested?.size]).toEqual([1, 4]);
  expect(idleNodesWarning(shell, alone ?? null)).toContain('--pty');
  expect(idleNodesWarning(shell, nested ?? null)).toBe(null);
});

describe('--hosts', () => {
  it('passes AWS variables on only when a flag names a bucket', () => {
    const environment = { CIRCLET_A: '1', AWS_REGION: 'r', HOME: '/h' };
    expect(forwardedVariables(environment, { data: 'faces' })).toEqual({ CIRCLET_A: '1' });
    expect(forwardedVariables(environment, { set: ['data.path=s3://b/f'] })).toEqual({
      CIRCLET_A: '1',
      AWS_REGION: 'r',
    });
  });

  it('passes NCCL’s choice of a network on, so that the coordinator can say what replaces it', () => {
    expect(forwardedVariables({ NCCL_SOCKET_IFNAME: 'ib0', NCCL_DEBUG: 'INFO' }, {})).toEqual({
      NCCL_SOCKET_IFNAME: 'ib0',
    });
  });

  it('passes MLflow’s variables on only with --mlflow, and never those of the launcher’s own build', () => {
    const environment = { MLFLOW_TRACKING_TOKEN: 't', CIRCLET_BUILD: 'b', CIRCLET_NX_WORDS: '[]' };
    expect(forwardedVariables(environment, {})).toEqual({});
    expect(forwardedVariables(environment, { mlflow: 'http://m' })).toEqual({ MLFLOW_TRACKING_TOKEN: 't' });
  });

  it('is refused in the library', async () => {
    const caller = { signal: new AbortController().signal, handlesSignals: false, emit: () => undefined };
    await expect(launch({ hosts: '' } as LaunchFlags, 'launch', caller)).rejects.toEqual(
      usageError('library', '--hosts'),
    );
  });
});
