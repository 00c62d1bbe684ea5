import { basename, join } from 'node:path';
import { type RunFolderServer, runFolderServer } from '@circlet/checkpoint';
import { messageOf } from '@circlet/common';
import { monotonicMs, networkTest, writesDone } from '@circlet/common/internal';
import { makeRoomAt } from '@circlet/common/internal/files';
import { hostAndPort, REFUSED_FILE } from '@circlet/protocol';
import { parseStoredRecipe } from '@circlet/recipe';
import type { PrefixLock } from '@circlet/storage';
import { type EarlierRun, resumedRun, takenOverRun } from '../dashboard/earlier-run.ts';
import { plotSaver } from '../dashboard/plot-saver.ts';
import { liveRun } from '../dashboard/live-run.ts';
import { stateFile } from '../failover/state-file.ts';
import { failoverWriter, type FailoverWriterDependencies } from './failover-writer.ts';
import { observeStragglers } from '../health/stragglers/observe-stragglers.ts';
import { watchStepTime } from '../health/step-time/watch-step-time.ts';
import { healthMonitor } from '../health/health-monitor.ts';
import type { MembershipSettings } from '../membership/settings.ts';
import { initialState, type MembershipState } from '../membership/state.ts';
import { pingIntervalMs, RECONNECT_WAIT_MS, silenceTimeouts } from '../membership/timeouts.ts';
import { runMirror } from '../storage/run-mirror.ts';
import { keepHistory } from '../telemetry/history/keep-history.ts';
import { trackRun } from '../telemetry/mlflow/track-run.ts';
import { type Hyperparameters, hyperparametersOf } from '../telemetry/scalars.ts';
import { tensorboardLog } from '../telemetry/tensorboard/tensorboard-log.ts';
import { messageRouter } from './route-messages.ts';
import type { Job, JobContext, JobEndpoints } from './job.ts';
import { formatJobRecipe } from './job-options.ts';
import { driveMembership } from './membership-driver.ts';
import { observeRun, updateRunJson } from './observe-run.ts';
import { EVENTS_FILE, LOG_FILE } from '../run-folder/file-names.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import { SUMMARY_FILE } from '../report/summary-file.ts';
import { keptTeacher, type StoredModel, storedTeacher } from '../settings/stored-model.ts';
import { dropPretrainedInput } from './recipe-files.ts';
import { keepChosenModel, openRunDirectory, withdrawScores } from './run-files.ts';
import { runLedger } from './run-ledger.ts';

/** The parts of a job that write to its run folder. */
type Recorders = Pick<
  Job,
  'directory' | 'observer' | 'stragglers' | 'stepTime' | 'ledger' | 'history' | 'tensorboard' | 'mlflow'
>;

/**
 * Builds a job, which is the coordinator's side of one training run, and stores it in `context.job`. The function is
 * synchronous, so no worker's message arrives before all parts exist.
 *
 * If this coordinator replaces a killed one, the parts start from that one's saved state.
 */
export function assembleJob(context: JobContext, endpoints: JobEndpoints, s3FolderLock?: PrefixLock): Job {
  const { options, metrics, warn } = context;
  const recorders = openRecorders(context, endpoints);
  const { directory, observer, ledger, history } = recorders;
  const folder = directory.path;
  const failoverParts = prepareFailover(context, endpoints, recorders);
  const { failover } = failoverParts;

  // This state machine decides which workers train. Its callbacks run later, when `health` and `live` exist.
  const membership: Job['membership'] = driveMembership(initialMembership(context, folder), {
    // The token with which an admitted worker reconnects is secret, so it is added here and is in no state or log.
    send: (to, kind, body) =>
      failover.send(to, kind, kind === 'welcome' ? { ...body, memberToken: endpoints.security.memberToken() } : body),
    log(event, fields) {
      const logged = event === 'worker started again' ? restartEvent(context, fields) : ([event, fields] as const);
      observer.event(...logged);
      health.event(...logged);
    },
    // `record` flushes the ledger to disk, and `account` adds steps that a worker trained but never reported.
    record: () => ledger.record(),
    account: (report) => ledger.account(report),
    restart(workerIndex) {
      context.job?.workers?.restart(workerIndex);
      // The saved state lists the workers' processes, of which one has just changed.
      failover.save(membership.state);
    },
    // `begin` records a new process group in the ledger, and `keep` saves the state before any message is sent.
    begin: (before, after) => ledger.changed(before, after),
    keep: failover.save,
    changed(before, after) {
      [observer, history, live, metrics.run].forEach((part) => part.changed(before, after));
      const overSsh = options.scheduled?.overSsh;
      if (after.hasTrained && !before.hasTrained) overSsh?.record({ hasTrained: true });
      if (after.lastCheckpoint !== before.lastCheckpoint) overSsh?.record({ savedStep: after.step });
    },
  });
  const resumedFrom = basename(options.resumedRun ?? '');
  metrics.run.began(membership.state, options.recipe, resumedFrom === basename(folder) ? '' : resumedFrom);

  const live = startDashboard(context, endpoints, recorders, membership);
  const plots = plotSaver({ folder, currentPlots: () => live.plots, nowMs: monotonicMs, warn });
  const health = watchForHangs(context, endpoints, directory, membership);
  // If the run is stored on S3, the mirror uploads the folder's files.
  const { runUrl } = membership.state.settings;
  const mirror = runUrl === undefined ? null : runMirror(folder, runUrl, s3FolderLock);
  const files = serveRunFiles(context, directory, mirror);

  const parts = { ...context, ...recorders, ...failoverParts, membership, live, plots, health, mirror };
  context.job = {
    ...parts,
    ...endpoints,
    workers: null,
    receive: messageRouter({ ...parts, files, send: endpoints.control.send, address: endpoints.control.address }),
    [Symbol.asyncDispose]() {
      live[Symbol.dispose]();
      return ledger[Symbol.asyncDispose]();
    },
  };
  return context.job;
}

type EventFields = Readonly<Record<string, unknown>>;

/** Only its own task can restart a worker, so nothing has started while that task is lost. */
function restartEvent({ job }: JobContext, fields: EventFields): readonly [string, EventFields] {
  const { host, isLost } = job?.workers?.placeOf(fields['slot'] as number) ?? {};
  return [isLost === true ? 'worker awaits its task' : 'worker started again', { ...fields, host }];
}

/** Opens the run folder. `observer` reports progress, `ledger` logs the trained samples, and `history` keeps curves. */
function openRecorders(context: JobContext, { origin }: JobEndpoints): Recorders {
  const { options, reporter, predecessor, resumed, metrics, warn } = context;
  const { recipe } = options;
  const takenOver = predecessor?.state.membership ?? null;
  const plainDirectory = openRunDirectory(options, predecessor);
  // This wrapper also sends each logged event to the dashboard.
  const directory: RunDirectory = {
    ...plainDirectory,
    log(event, fields = {}) {
      plainDirectory.log(event, fields);
      context.job?.live.event(event, fields);
    },
  };
  const folder = directory.path;
  reporter.logTo?.(join(folder, LOG_FILE));
  metrics.setRunLabel(basename(folder));
  const observer = observeRun(reporter, metrics, directory, `${origin}/metrics`, predecessor?.state ?? null);
  const stragglers = observeStragglers(reporter, metrics, directory.log);
  const onPosition = metrics.cluster.ledger;
  const nowMs = (): number => performance.now();
  const ledger = runLedger({ recipe, folder, resumed, warn, takenOver, nowMs, onPosition });
  const { resumedRun, lineage, mlflow: target } = options;
  const history = keepHistory({ folder, resumedRun, before: takenOver, totals: metrics.totals, nowMs, warn });
  const stepTime = watchStepTime({
    reporter,
    log: directory.log,
    onSteps: (time) => [metrics, history].forEach((part) => part.stepTime(time)),
    onTimePassed: metrics.timePassed,
    onBacklog: metrics.linkBacklog,
    nowMs: context.timeMs,
    isJoinedByHand: options.local === null,
    environment: process.env,
  });
  const hyperparameters = (): Hyperparameters =>
    hyperparametersOf(context.job === null ? recipe : parseStoredRecipe(context.job.membership.state.settings.recipe));
  const tensorboard = tensorboardLog({ folder, resumedRun, hyperparameters, warn });
  const mlflow = trackRun({
    target,
    directory,
    lineage,
    codeHash: options.membership.codeHash,
    recipeName: recipe.name,
    hyperparameters,
    reporter,
    onFork: (fields) => updateRunJson(directory, fields),
  });
  return { directory, observer, stragglers, stepTime, ledger, history, tensorboard, mlflow };
}

/** Returns the writer and the file of the state from which another coordinator can take over. */
function prepareFailover(
  context: JobContext,
  { control, origin }: JobEndpoints,
  { directory, ledger, observer }: Recorders,
): Pick<Job, 'failover' | 'stateFile'> {
  const { options, predecessor, incarnation, superseded, warn } = context;
  const file = stateFile(directory.path, incarnation, options.circletVersion, warn);
  const saved = {
    address: control.address,
    runsRoot: options.runs.path === undefined ? options.runs.root : null,
    resumedRun: options.resumedRun,
    local: options.local,
    access: options.access,
    // `URL.port` is empty for a default port (80, or 443 with TLS), so the configured port is used then.
    pagePort: Number(new URL(origin).port) || options.metrics.port,
  };
  const workers: FailoverWriterDependencies['workers'] = () =>
    context.job?.workers ?? { started: predecessor?.state.processes ?? [] };
  const logs = [EVENTS_FILE, REFUSED_FILE].map((name) => join(directory.path, name));
  const flushLogs = (): Promise<unknown> => Promise.all([ledger.flush(), ...logs.map(writesDone)]);
  const failover = failoverWriter({ file, job: saved, workers, flushLogs, observer, send: control.send, superseded });
  return { failover, stateFile: file };
}

/** Starts the dashboard's view of the run, with the curves from before a failover or resume. */
function startDashboard(
  { options, predecessor, resumed, timeline, warn }: JobContext,
  { control, origin, pageTokenFile }: JobEndpoints,
  { directory, observer, history, stepTime }: Recorders,
  membership: Job['membership'],
): Job['live'] {
  let earlier: EarlierRun | null = null;
  if (predecessor !== null) earlier = takenOverRun(directory.path, observer.observed, history.curves, warn);
  else if (resumed !== null) earlier = resumedRun(resumed.run, history.curves, warn);
  return liveRun({
    recipe: options.recipe,
    folder: directory.path,
    state: () => membership.state,
    nowMs: monotonicMs,
    earlier,
    metrics: `${origin}/metrics`,
    tokenFile: pageTokenFile,
    wantTimeline: (id, step) => control.send(id, 'timelineWanted', { step }),
    isTraced: timeline !== null,
    stepTime,
  });
}

function watchForHangs(
  { reporter, metrics, timeMs }: JobContext,
  { control }: JobEndpoints,
  directory: RunDirectory,
  membership: Job['membership'],
): Job['health'] {
  const state = (): MembershipState => membership.state;
  return healthMonitor({
    reporter,
    metrics,
    directory,
    state,
    // This clock stops while the coordinator is suspended, so no worker is blamed for that.
    nowMs: timeMs,
    // A flight record logs a worker's last operations.
    requestFlightRecord: (id) => control.send(id, 'flightWanted', {}),
    onPermanentHang: (reason, late) =>
      membership.dispatch({ kind: 'standstill', generation: state().generation, late, reason, nowMs: timeMs() }),
  });
}

/** Returns the server through which workers reach the run's files, and those of a distillation teacher. */
function serveRunFiles(
  { options: { recipe, resumePath }, reporter, warn }: JobContext,
  directory: Job['directory'],
  mirror: Job['mirror'],
): RunFolderServer {
  let found: StoredModel | undefined;
  const findTeacher = async ({ model, sha256 }: NonNullable<typeof recipe.teacher>) => {
    found ??= await storedTeacher(keptTeacher(directory.path, sha256) ?? model, sha256);
    return { weights: found.source, recipe: found.recipeFile ?? '', checkpoint: found.checkpoint };
  };
  const teacher = recipe.teacher == null ? undefined : findTeacher.bind(null, recipe.teacher);
  const onReplaceModel = async (): Promise<void> => {
    // If this fails, the chosen model stays in its place, and the new one remains in its checkpoint.
    const kept = await keepChosenModel(directory);
    if (kept !== null)
      reporter.note(`The model that the run had chosen before is kept in ${mirror?.lastingPath(kept) ?? kept}.`);
    try {
      dropPretrainedInput(directory);
      if (!(await withdrawScores(directory)) || mirror === null) return;
    } catch (error) {
      return warn(`The scores of the run's earlier model could not be removed: ${messageOf(error)}`);
    }
    // The mirror works in order, so the bucket loses the scores before it gets the model, whose upload reports an outage.
    void Promise.allSettled([mirror.removeFile(SUMMARY_FILE), mirror.saveAll()]);
  };
  const makeRoom = makeRoomAt.bind(null, directory.path);
  return runFolderServer({ runDirectory: directory.path, resumePath, mirror, teacher, onReplaceModel, makeRoom });
}

/** Returns the first state of elastic training, which is inherited if this coordinator replaces a killed one. */
function initialMembership({ options, predecessor }: JobContext, runDirectory: string): MembershipState {
  const timeouts = {
    ...options.timeouts,
    ...silenceTimeouts(options.timeouts),
    pingIntervalMs: pingIntervalMs(options.membership.maxWorkers),
    reconnectMs: RECONNECT_WAIT_MS,
  };
  if (predecessor !== null) {
    const { membership: inherited } = predecessor.state;
    return { ...inherited, settings: { ...inherited.settings, ...timeouts } };
  }
  const { absentWorkers = [], uncounted = [] } = options.scheduled?.group ?? {};
  const numWorkers = options.numWorkers - absentWorkers.length;
  const { local, membership, circletVersion, resumePath, numMicroBatches, trace } = options;
  const { device = 'auto', isPrecisionOpen = false, memoryPlans = [] } = options;
  const { xla, deterministic, batch } = options.recipe;
  const recipeIn = (precision: 'bf16' | 'fp32'): string => formatJobRecipe(options, precision);
  const settings: MembershipSettings = {
    numWorkers,
    absentWorkers: [...absentWorkers, ...uncounted.map(({ host }) => host)],
    ...membership,
    networkTest: networkTest(hostAndPort(options.bind).host, membership.portRange),
    restartsWorkers: local !== null,
    circletVersion,
    job: runDirectory,
    recipe: formatJobRecipe(options),
    // If the workers' hardware is to decide the precision, a recipe is ready for either choice.
    ...(isPrecisionOpen ? { autoRecipes: { bf16: recipeIn('bf16'), fp32: recipeIn('fp32') } } : {}),
    ...(device === 'auto' ? {} : { device }),
    runDirectory,
    ...(options.runUrl === undefined ? {} : { runUrl: options.runUrl }),
    resumePath,
    numMicroBatches,
    ...(batch.shardSize === null && {
      shares: { globalBatch: batch.global, plannedWorkers: options.numWorkers, tooLarge: 0 },
    }),
    memoryPlans,
    // A user who has asked for XLA gets its error instead.
    ...(xla === undefined && !deterministic ? { xlaRetry: { memoryPlans, hasStepped: false } } : {}),
    ...(options.xlaFailure === undefined ? {} : { xlaFailure: options.xlaFailure }),
    trace: trace !== null,
    ...timeouts,
  };
  return initialState(settings);
}
