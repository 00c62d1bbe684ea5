import { basename } from 'node:path';
import { runFolderServer } from '@circlet/checkpoint';
import type { PrefixLock } from '@circlet/storage';
import { type EarlierRun, resumedRun, takenOverRun } from '../dashboard/earlier-run.ts';
import { plotSaver } from '../dashboard/plot-saver.ts';
import { liveRun } from '../dashboard/live-run.ts';
import { stateFile } from '../failover/state-file.ts';
import { failoverWriter } from './failover-writer.ts';
import { observeStragglers } from '../health/stragglers/observe-stragglers.ts';
import { healthMonitor } from '../health/health-monitor.ts';
import { withFixedSize } from '../membership/sharded-head.ts';
import { initialState, type MembershipSettings, type MembershipState } from '../membership/state.ts';
import { pingIntervalMs, silenceTimeouts } from '../membership/timeouts.ts';
import { runMirror } from '../storage/run-mirror.ts';
import { keepHistory } from '../telemetry/history/keep-history.ts';
import { tensorboardLog } from '../telemetry/tensorboard/tensorboard-log.ts';
import { messageRouter } from './route-messages.ts';
import type { Job, JobContext, JobEndpoints } from './job.ts';
import { formatJobRecipe } from './job-options.ts';
import { driveMembership } from './membership-driver.ts';
import { observeRun } from './observe-run.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import { recipeFileOf } from '../settings/stored-model.ts';
import { openRunDirectory } from './run-files.ts';
import { runLedger } from './run-ledger.ts';

/**
 * Opens the run folder and connects the parts of a job, which is the coordinator's side of one training run.
 * `membership` decides which workers train, the ledger logs the trained samples, and `live` feeds the dashboard.
 * `failover` saves the state from which a new coordinator (the next `incarnation`) can replace a killed one (its
 * `predecessor`). The function is synchronous, so no message finds a part missing.
 */
export function assembleJob(context: JobContext, endpoints: JobEndpoints, prefixLock?: PrefixLock): Job {
  const { options, reporter, predecessor, incarnation, resumed, metrics, warn, timeMs } = context;
  const { recipe, runs } = options;
  const { security, control, origin } = endpoints;
  const inherited = predecessor?.state.membership ?? null;
  // The folder is wrapped, so that each logged event also reaches the dashboard.
  const opened = openRunDirectory(options, predecessor);
  const folder = opened.path;
  const directory: RunDirectory = {
    ...opened,
    log(event, fields = {}) {
      opened.log(event, fields);
      context.job?.live.event(event, fields);
    },
  };
  metrics.setRunLabel(basename(folder));
  const observer = observeRun(reporter, metrics, directory, `${origin}/metrics`, predecessor?.state ?? null);
  const stragglers = observeStragglers(reporter, metrics, directory.log);
  const ledger = runLedger({
    ...{ recipe, folder, resumed, warn, takenOver: inherited },
    nowMs: () => performance.now(),
    onPosition: metrics.cluster.ledger,
  });
  const isReopened = options.resumesInPlace === true && options.resumedRun !== null;
  const history = keepHistory({ folder, isReopened, before: inherited, totals: metrics.totals, nowMs: Date.now, warn });
  const tensorboard = tensorboardLog({ folder, resumedRun: options.resumedRun, warn });
  const file = stateFile(folder, incarnation, options.circletVersion, warn);
  const failover = failoverWriter({
    ...{ file, ledger, observer, send: control.send, superseded: context.superseded },
    job: {
      address: control.address,
      runsRoot: runs.path === undefined ? runs.root : null,
      resumedRun: options.resumedRun,
      local: options.local,
      access: options.access,
      // `URL.port` is empty for a default port (80, or 443 with TLS), so the configured port is used then.
      pagePort: Number(new URL(origin).port) || options.metrics.port,
    },
    workers: () => context.job?.workers ?? { started: predecessor?.state.processes ?? [] },
  });
  const membership = driveMembership(initialMembership(context, folder), {
    // The token with which an admitted worker reconnects is secret, so it is added here and is in no state or log.
    send: (to, kind, body) =>
      failover.send(to, kind, kind === 'welcome' ? { ...body, memberToken: security.memberToken() } : body),
    log(event, fields) {
      observer.event(event, fields);
      health.event(event, fields);
    },
    // `record` flushes the ledger to disk, and `account` adds steps that a worker trained but never reported.
    record: () => ledger.record(),
    account: (report) => ledger.account(report),
    // A slot is the index of a local worker. The state is saved because it lists the workers' processes.
    restart(slot) {
      context.job?.workers?.restart(slot);
      failover.save(membership.state);
    },
    // `begin` records a new process group in the ledger, and `keep` saves the state before any message is sent.
    begin: (before, after) => ledger.changed(before, after),
    keep: failover.saveSoon,
    changed: (before, after) => [observer, history, live].forEach((part) => part.changed(before, after)),
  });
  const state = (): MembershipState => membership.state;
  const earlierRun = (): EarlierRun | null => {
    if (predecessor !== null) return takenOverRun(folder, observer.observed, history.curves, warn);
    return resumed === null ? null : resumedRun(resumed.run, warn);
  };
  const live = liveRun({
    ...{ recipe, folder, state, nowMs: Date.now, earlier: earlierRun() },
    metrics: `${origin}/metrics`,
    tokenFile: endpoints.pageTokenFile,
    wantTimeline: (id, step) => control.send(id, 'timelineWanted', { step }),
    isTraced: context.timeline !== null,
  });
  const pictures = plotSaver({ folder, pictures: () => live.pictures, nowMs: Date.now, warn });
  const health = healthMonitor({
    // This clock stops while the coordinator is suspended, so no worker is blamed for that.
    ...{ reporter, metrics, directory, state, nowMs: timeMs },
    // A flight record logs a worker's last operations.
    requestFlightRecord: (id) => control.send(id, 'flightWanted', {}),
    onPermanentHang: (reason, late) =>
      membership.dispatch({ kind: 'standstill', generation: state().generation, late, reason, nowMs: timeMs() }),
  });
  const { runUrl } = state().settings;
  const mirror = runUrl === undefined ? null : runMirror(folder, runUrl, prefixLock);
  const teacherFile = recipe.teacher?.model;
  const teacher =
    teacherFile === undefined
      ? undefined
      : () => ({ weights: teacherFile, recipe: recipeFileOf(teacherFile, '--teacher') });
  // The workers reach the run's files, and those of a distillation teacher, through this server.
  const files = runFolderServer({ runDirectory: folder, resumePath: options.resumePath, mirror, teacher });
  const parts = { ...context, mirror, membership, ledger, observer, stragglers, history, tensorboard, live, health };
  context.job = {
    ...{ ...parts, ...endpoints, directory, pictures, stateFile: file, failover, workers: null },
    receive: messageRouter({ ...parts, files, send: control.send }),
    [Symbol.dispose]: () => [live, ledger].forEach((part) => part[Symbol.dispose]()),
  };
  return context.job;
}

/** Returns the first state of elastic training, which is inherited if this coordinator replaces a killed one. */
function initialMembership({ options, predecessor }: JobContext, runDirectory: string): MembershipState {
  const timeouts = {
    ...options.timeouts,
    ...silenceTimeouts(options.timeouts),
    pingIntervalMs: pingIntervalMs(options.membership.maxWorkers),
  };
  if (predecessor !== null) {
    const { membership: inherited } = predecessor.state;
    return { ...inherited, settings: { ...inherited.settings, ...timeouts } };
  }
  const { numWorkers, local, membership, circletVersion, resumePath, numShards, trace } = options;
  const { device = 'auto', isPrecisionOpen = false } = options;
  const recipeIn = (precision: 'bf16' | 'fp32'): string => formatJobRecipe(options, precision);
  const settings: MembershipSettings = {
    numWorkers,
    ...membership,
    restartsWorkers: local !== null,
    circletVersion,
    job: runDirectory,
    recipe: formatJobRecipe(options),
    ...(isPrecisionOpen ? { autoRecipes: { bf16: recipeIn('bf16'), fp32: recipeIn('fp32') } } : {}),
    ...(device === 'auto' ? {} : { device }),
    runDirectory,
    ...(options.runUrl === undefined ? {} : { runUrl: options.runUrl }),
    resumePath,
    numShards,
    memoryPlans: options.memoryPlans ?? [],
    trace: trace !== null,
    ...timeouts,
  };
  return initialState(settings.hasFixedSize ? withFixedSize(settings, numWorkers) : settings);
}
