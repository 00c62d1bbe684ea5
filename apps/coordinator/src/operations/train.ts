import { commandLine, expandHome, UsageError } from '@circlet/common';
import { chooseGpus } from '@circlet/tensorflow/hardware';
import type { Caller } from '../caller.ts';
import { chooseTraining } from './choose-training.ts';
import { type TrainOptions, withRememberedLabels } from './train-request.ts';
import { coordinate, LAUNCH_DEFAULTS } from './coordinate.ts';
import type { LaunchFlags, Planner } from './resolve-launch.ts';
import { verificationSettings } from '../cluster/settings/data-flags.ts';
import { readStoredRecipe, recipeText } from '../cluster/settings/effective-recipe.ts';
import { deviceChoice } from '../cluster/settings/parse-values.ts';
import type { ScheduledJob, TaskGroup } from '../cluster/job/job-options.ts';
import type { EarlierAttempt } from '../cluster/launchers/restart.ts';
import type { Reporter } from '../cluster/output/reporter.ts';
import type { PretrainedOptions } from './pretrained/pretrained-model.ts';
import { launch, reporterOf, runOnNodes } from './launch.ts';

export type { LaunchFlags };
export { DEFAULT_MINUTES } from './choose-training.ts';
export { type TrainOptions, DEFAULT_MODEL } from './train-request.ts';
export { launch };

/** Implements `circlet train`: chooses a recipe, trains with it, and returns the exit code. */
export async function train(options: TrainOptions, caller?: Caller): Promise<number> {
  if (options.resume !== undefined) return await resumeTraining(options, caller);
  const { data } = options;
  if (data === undefined) throw new UsageError(`Name the photos to train on, as in: ${commandLine('train')} photos`);
  using reporter = reporterOf(options, caller);
  // The chosen recipe names the pretrained model, so that flag is not passed on.
  const { pretrained: _inRecipe, ...rest } = options;
  const flags: LaunchFlags = {
    ...LAUNCH_DEFAULTS,
    ...rest,
    data: expandHome(data),
    set: [...verificationSettings(options), ...(options.set ?? [])],
  };
  // `coordinate` runs the training as `circlet launch` does. `launcherJob` is set under Slurm or torchrun.
  const run = (launcherJob?: ScheduledJob): Promise<number> => {
    const plan = planner(expandHome(data), options, reporter, caller, launcherJob);
    return coordinate(flags, 'launch', reporter, caller, launcherJob, plan);
  };
  if (options.check === true) return await run();
  return await runOnNodes('train', { rendezvousTimeout: flags.rendezvousTimeout, ...options }, reporter, run, caller);
}

/** A resumed run keeps the recipe that was chosen for it. */
function resumeTraining(options: TrainOptions, caller: Caller | undefined): Promise<number> {
  const choice = (['mode', 'minutes'] as const).find((flag) => options[flag] !== undefined);
  if (choice !== undefined) {
    throw new UsageError(`--resume continues with the run’s own recipe, so it cannot take --${choice}. Leave one out.`);
  }
  return launch({ ...LAUNCH_DEFAULTS, ...options }, 'launch', caller);
}

/** Returns the callback by which `coordinate` gets the recipe. A restarted job keeps its first choice. */
function planner(
  source: string,
  options: TrainOptions,
  reporter: Reporter,
  caller: Caller | undefined,
  launcherJob: ScheduledJob | undefined,
): Planner {
  // With --check, the standard output holds nothing but the recipe.
  const log: PretrainedOptions['log'] = (level, text) =>
    options.check === true ? void process.stderr.write(`${text}\n`) : reporter[level](text);
  // A restarted job must repeat these flags, such as `--mode=quick --minutes=4`.
  const choiceFlagsText = (['pretrained', 'mode', 'minutes'] as const)
    .flatMap((flag) => (options[flag] === undefined ? [] : `--${flag}=${options[flag]}`))
    .join(' ');
  const chooseAnew = async (): Promise<PlannedFlags> => {
    // If --pretrained names an earlier run, its rules for reading labels are the defaults.
    const flags = withRememberedLabels(options);
    const { recipe, numWorkers, reasons, takesClassLevel } = await chooseTraining(
      source,
      flags,
      log,
      caller,
      launcherJob,
    );
    for (const [topic, text] of reasons) log('note', `${topic.padEnd(12)}${text}`);
    const overridden = (['lr', 'steps', 'set'] as const).some((flag) => flags[flag] !== undefined);
    if (overridden) log('note', 'Your flags override these choices; recipe.yaml holds the result.');
    // Data to which `classLevel` does not apply drops an inherited one, to avoid a warning.
    const classLevel = takesClassLevel ? flags.classLevel : options.classLevel;
    return { recipeText: JSON.stringify(recipe), workers: numWorkers, classLevel, unknownLabels: flags.unknownLabels };
  };
  return async (earlier) => {
    const jobTasks = launcherJob?.group ?? null;
    const hasBegun = earlier !== null && (earlier.resume !== null || earlier.finished !== null);
    const flags = hasBegun ? await keepChoice(earlier, choiceFlagsText, options, jobTasks) : await chooseAnew();
    if (jobTasks !== null && flags.workers < jobTasks.numWorkers) {
      log(
        'warn',
        `This recipe uses only ${flags.workers} of the job's ${jobTasks.numWorkers} devices, because it is a linear probe or has few classes. Ask for fewer, or start a run with --mode=fine-tune and --workers=${jobTasks.numWorkers}.`,
      );
    }
    return { flags, group: jobTasks?.limitedTo(flags.workers) ?? null, chosenWith: choiceFlagsText };
  };
}

type PlannedFlags = Partial<LaunchFlags> & { readonly workers: number };

/** Returns the recipe of an earlier attempt, because choosing again could give a different one. @throws UsageError */
async function keepChoice(
  earlier: EarlierAttempt,
  choiceFlagsText: string,
  flags: TrainOptions,
  jobTasks: TaskGroup | null,
): Promise<PlannedFlags> {
  if (earlier.chosenWith !== choiceFlagsText) {
    const began = earlier.chosenWith === null ? 'launch' : `train ${earlier.chosenWith}`.trim();
    throw new UsageError(
      `${flags.runDir} holds a run that began as '${began}', and this command is '${`train ${choiceFlagsText}`.trim()}'. Repeat its command to continue it, or choose another --run-dir.`,
    );
  }
  const { model, batch } = readStoredRecipe(earlier.recipe);
  const { gpus, dead = [] } = await chooseGpus(jobTasks === null ? deviceChoice(flags.device) : 'cpu', process.env);
  const numDevices = jobTasks?.numWorkers ?? gpus.length + dead.length;
  // Each worker needs at least one micro-batch, which has `shardSize` images.
  const maxWorkers = model.linearProbe === true ? 1 : batch.global / (batch.shardSize ?? 1);
  return {
    recipeText: recipeText(earlier.recipe),
    workers: flags.workers ?? Math.max(1, Math.min(numDevices, maxWorkers)),
  };
}
