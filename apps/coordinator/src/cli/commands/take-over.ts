import { resolve } from 'node:path';
import { CIRCLET_VERSION, commandLine, PortInUseError, quotedPath, UsageError } from '@circlet/common';
import { followLatest } from '@circlet/common/system';
import { mustMatchPlugins, usePlugins } from '@circlet/plugins';
import { parseStoredRecipe } from '@circlet/recipe';
import { pageAccess, type PageFlags, pageWarning } from '@circlet/security';
import { codeHash } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { deviceChoice } from '../../cluster/settings/parse-values.ts';
import { DEVICE, OUTPUT_FLAGS, PLUGIN, TIMEOUT_FLAGS } from '../shared-flags.ts';
import { parseTimeouts, type TimeoutFlags } from '../../operations/timeout-flags.ts';
import { type Predecessor, readPredecessor } from '../../cluster/failover/predecessor.ts';
import { hasState } from '../../cluster/failover/state-file.ts';
import type { JobOptions } from '../../cluster/job/job-options.ts';
import { runJob } from '../../cluster/job/run-job.ts';
import { assertNotRunningElsewhere } from '../../cluster/run-folder/run-lock.ts';
import { readStatus } from '../../cluster/run-folder/status-file.ts';
import { isMountOf } from '../../cluster/status/run-facts.ts';
import { setResumeCommand } from '../../cluster/output/resume-command.ts';
import { DEFAULT_MAX_FAILURES } from '../../cluster/membership/quarantine.ts';
import { fullSize } from '../../cluster/membership/settings.ts';
import { mlflowTarget } from '../../cluster/telemetry/mlflow/client.ts';
import { reporterOf } from '../../operations/launch.ts';
import { assertNoOtherRunWaits } from '../../operations/waiting-runs.ts';

/** The options of `take-over`. The run's own settings come from its stored state. */
export interface TakeOverFlags extends PageFlags, TimeoutFlags {
  readonly plugin?: readonly string[];
  readonly device?: string;
  readonly metricsPort: number;
  readonly mlflow?: string;
  readonly logFormat: string;
  readonly quiet?: boolean;
  readonly skipEmbeddings?: boolean;
}

export const command: Command<TakeOverFlags> = {
  group: 'Train',
  summary: 'Replace a coordinator that was killed',
  description:
    'Replaces the killed coordinator of a run (default: runs/latest). Its workers keep training for --coordinator-wait seconds meanwhile. The new coordinator reuses the run’s recipe, limits, address and security mode.',
  arguments: '[run]',
  flags: [
    ...TIMEOUT_FLAGS.map((flag) => ({ ...flag, help: flag.help.replace(/default: .*/, 'default: the run’s own') })),
    { ...DEVICE, help: 'Refuse the run unless its workers compute on this device; they keep theirs in any case' },
    PLUGIN,
    ...OUTPUT_FLAGS,
  ],
  examples: ['take-over runs/latest'],
  run: (flags, [run]) => takeOver(flags, run),
};

const DEFAULT_RUN = 'runs/latest';

/** Replaces a killed coordinator as its workers train. @throws UsageError, StateVersionError, StateDamagedError */
export async function takeOver(flags: TakeOverFlags, named: string = DEFAULT_RUN): Promise<number> {
  const folder = followLatest(named);
  const status = readStatus(folder);
  const run = status !== null && isMountOf(folder, status) ? status.folder : folder;
  if (!hasState(run)) assertNoOtherRunWaits(named);
  const predecessor = readPredecessor(resolve(run), CIRCLET_VERSION);
  // `numOwn` counts the workers that the coordinator's own task started, and is set only under a launcher like Slurm.
  if (predecessor.state.job.local?.numOwn !== undefined) {
    throw new UsageError(
      `The workers of ${run} have ended with their coordinator, because a scheduler or --hosts started them. Repeat its command with the same --run-dir, or use --resume.`,
    );
  }
  assertSameCode(predecessor, run);
  assertSameDevice(predecessor, flags);
  const plugins = await usePlugins(flags.plugin);
  const options = { ...optionsOf(predecessor, flags), plugins: plugins.files };
  // Only a coordinator that restarts workers needs the plugins.
  if (options.local !== null) mustMatchPlugins(plugins, options.recipe);
  using reporter = reporterOf(flags);
  const { recipe } = options;
  reporter.note(
    `Circlet ${CIRCLET_VERSION} is taking over ${predecessor.state.membership.settings.runDirectory} (recipe ${recipe.name}).`,
  );
  const { resumeCommand } = predecessor.state.membership.settings;
  if (resumeCommand !== undefined) setResumeCommand(resumeCommand);
  const warning = pageWarning(options.metrics);
  if (warning !== null) reporter.warn(warning);
  await assertNotRunningElsewhere(resolve(run));
  try {
    return await runJob(options, reporter, predecessor);
  } catch (error) {
    if (!(error instanceof PortInUseError) || error.address !== options.bind) throw error;
    throw new UsageError(
      `cannot take over ${run}: another process listens on ${options.bind}, ` +
        'where the workers look for their coordinator. If it is the old coordinator, stop it first.',
      { cause: error },
    );
  }
}

/** A coordinator with other code would refuse every worker that it restarts. @throws UsageError */
function assertSameCode({ state }: Predecessor, run: string): void {
  const { codeHash: runHash = codeHash() } = state.membership.settings;
  if (runHash === codeHash()) return;
  throw new UsageError(
    `cannot take over ${run}: it runs other code (${runHash}) than this installation (${codeHash()}). Take it over with the installation that started it, or continue from its last checkpoint with: ${commandLine('launch')} --resume=${quotedPath(run)}`,
  );
}

/** The workers keep running through a failover, so `--device` can only confirm what they use. @throws UsageError */
function assertSameDevice({ state: { job, membership } }: Predecessor, flags: TakeOverFlags): void {
  const device = deviceChoice(flags.device);
  const usedDevices = [
    membership.settings.device,
    ...(job.local === null ? [] : [job.local.gpus.length > 0 ? 'gpu' : 'cpu']),
    ...membership.members.map(({ join }) => join.hardware?.device),
  ];
  const other = usedDevices.find((kind) => kind !== undefined && kind !== device);
  if (device === 'auto' || other === undefined) return;
  throw new UsageError(
    `--device=${device} contradicts the run, whose workers compute on the ${other.toUpperCase()}. Take it over without --device. To change the device, stop the run and resume it with --resume.`,
  );
}

function optionsOf({ state }: Predecessor, flags: TakeOverFlags): JobOptions {
  const { job, membership } = state;
  const { settings } = membership;
  const { numMicroBatches, resumePath, circletVersion } = settings;
  const numWorkers = fullSize(settings);
  const { minWorkers, maxWorkers, dwellMs, waitMs, coordinatorWaitMs, hasShardedHead } = settings;
  const { maxFailures = DEFAULT_MAX_FAILURES, portRange } = settings;
  return {
    recipe: parseStoredRecipe(settings.recipe),
    ...{ numWorkers, numMicroBatches, resumePath, circletVersion },
    membership: { minWorkers, maxWorkers, dwellMs, waitMs, coordinatorWaitMs, maxFailures, hasShardedHead, portRange },
    timeouts: parseTimeouts(flags, process.env, settings),
    // `runsRoot` is null if --run-dir named the run's folder. `path` then replaces `root`, which is left empty.
    runs: { root: job.runsRoot ?? '', path: job.runsRoot === null ? settings.runDirectory : undefined },
    resumedRun: job.resumedRun,
    bind: job.address,
    local: job.local,
    access: job.access,
    metrics: pageAccess(flags, flags.metricsPort),
    mlflow: mlflowTarget(flags.mlflow, process.env),
    // A trace is not continued, because its earlier events are on the old coordinator's clock.
    trace: null,
    skipEmbeddings: flags.skipEmbeddings === true,
  };
}
