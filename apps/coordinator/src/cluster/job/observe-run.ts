import { join } from 'node:path';
import { describeCrash, readTextFile } from '@circlet/common';
import { parameterCount } from '@circlet/common/internal/rounded';
import { repeatsFolderWarning } from '@circlet/common/internal/folders';
import { monotonicMs } from '@circlet/common/internal/clocks';
import { notFiniteOf } from '@circlet/ledger';
import { type ControlBodies, type ControlMessage, REFUSED_FILE } from '@circlet/protocol';
import { type StrangerReason, strangerSentence } from '@circlet/security';
import { XLA_TURNED_OFF } from '../output/event-text.ts';
import type { ObservedRun } from '../failover/durable-state.ts';
import { describeProcess } from '../membership/describe.ts';
import { removedMembers } from '../membership/members.ts';
import { agreedPlan, type Failure, hasCommitted, isInGeneration, type MembershipState } from '../membership/state.ts';
import { type Rate, rateMeter } from '../output/rate-meter.ts';
import { replicaText } from '../output/replica-text.ts';
import type { Report } from '../output/report.ts';
import type { Progress, Reporter } from '../output/reporter.ts';
import { MAX_REPORT_BYTES } from '../run-folder/limits.ts';
import type { CoordinatorMetrics } from '../telemetry/metrics.ts';
import { writeRecipe } from './recipe-files.ts';
import { weakGpuWarnings } from '../membership/bad-gpus.ts';
import { skippedBatchLog } from './skipped-batch-log.ts';
import { watchLearning } from './watch-learning.ts';
import type { RunDirectory } from '../run-folder/run-directory.ts';
import { storedDevices } from '../report/run-files-format.ts';
import { describeDevices, deviceWarnings, workerDevices } from '../run-folder/worker-devices.ts';

/**
 * Reports a run's events to the user, the metrics and events.jsonl, and collects the data of the final report. A
 * generation is one process group, which lasts until a worker joins or leaves.
 */
export interface RunObserver {
  message(message: ControlMessage): void;
  /** Logs an event. One with a `code` is also counted as a failure. */
  event(event: string, fields: Readonly<Record<string, unknown>>): void;
  /** Logs the evidence of a worker's crash. It may arrive after the worker was declared lost for its silence. */
  crashed(crash: ControlBodies['crashed']): void;
  /** Returns a failure's message, and adds the evidence of its worker's crash if the message lacks it. */
  withCrash(failure: Failure): string;
  /** Reports a message of another protocol version. */
  versionMismatch(error: Error): void;
  /** Reports an unauthorized peer. It is called for the 1st, 10th, 100th … with the same reason. */
  unauthorized(reason: StrangerReason, numSoFar: number): void;
  /** Handles a change of the membership state, which says which workers train. */
  changed(before: MembershipState, after: MembershipState): void;
  failed(error: Error): void;
  /** The collected data, which is saved for a failover. */
  readonly observed: ObservedRun;
  /** The training plan that the first generation agreed on. */
  readonly first: ControlBodies['ready'] | null;
  /** The time from the start of the first generation to the last step. */
  readonly trainSeconds: number;
  /** The last applied step. */
  readonly last: Progress | null;
  /** The speed after the last step that this coordinator has seen. */
  readonly rate: Rate | null;
  /** The evaluations of the baselines. That of the run's own model comes with the workers' last message. */
  readonly pretrained: ControlBodies['evaluation'] | null;
  /** The last step's model has its own evaluation if the run kept the pretrained backbone. */
  readonly trained: ControlBodies['evaluation'] | null;
  readonly rawPixels: ControlBodies['evaluation'] | null;
  /** The checks that found different weights on different ranks. */
  readonly replicaDifferences: readonly ControlBodies['replicasDiffered'][];
  /** `leftOut` counts the checkpoints that were skipped because the previous one was still being written. */
  readonly checkpoints: Report['checkpoints'];
  /** Says why the last checkpoint could not be written, until one is saved again. */
  readonly saveFailure: string | null;
  /** The number of non-finite batches that were skipped. */
  readonly refusedBatches: number;
  /** The warnings that the run cannot learn, as far as they still hold. */
  readonly warnings: readonly string[];
}

/** @param predecessor - After a failover, the previous coordinator's state. It is null for a new run. */
export function observeRun(
  reporter: Reporter,
  metrics: CoordinatorMetrics,
  directory: RunDirectory,
  metricsAddress: string,
  predecessor: { readonly observed: ObservedRun; readonly membership: MembershipState } | null = null,
): RunObserver {
  // `runOutline` holds the number of steps, world size and start time. It is null until training starts.
  let {
    shape: runOutline = null,
    first: firstPlan = null,
    last: lastProgress = null,
    lastMs = 0,
    devices = [],
  } = predecessor?.observed ?? {};
  const evaluations: Record<string, ControlBodies['evaluation']> = { ...predecessor?.observed.evaluations };
  const replicaDifferences = [...(predecessor?.observed.replicaDifferences ?? [])];
  const { saved = 0, leftOut = 0, failed = [] } = predecessor?.observed.checkpoints ?? {};
  const checkpoints = { saved, leftOut, failed: [...failed] };
  let saveFailure: string | null = null;
  const skipped = skippedBatchLog(directory.path, (text) => reporter.warn(text), predecessor !== null);

  const crashes: ControlBodies['crashed'][] = [];
  const rateOf = rateMeter();
  let rate: Rate | null = null;

  const onSkippedBatch = (message: ControlBodies['batchRefused']): void => {
    const { step, batch } = message;
    // Every rank reports the batch, and only the first report is announced.
    const isFirstReport = skipped.record(message);
    if (!isFirstReport) return;
    directory.log('batch refused', { step, batch });
    metrics.batchSkipped();
    reporter.warn(
      `step ${step} was skipped: ${notFiniteOf(message).join(' and ')} not finite. ` +
        `No worker applied batch ${batch}, and ${REFUSED_FILE} lists its images.`,
    );
  };

  const learning = watchLearning(reporter, metrics, directory, predecessor?.observed.warnings);

  /** A full disk must not end a training that is under way. */
  const tryWriting = (name: string, write: () => void): void => {
    try {
      write();
    } catch (error) {
      reporter.warn(`${name} could not be updated: ${(error as Error).message}`);
    }
  };

  const updateDevices = (state: MembershipState): void => {
    const earlier = devices;
    devices = workerDevices(state, earlier.length > 0 ? earlier : storedDevices(directory.path));
    if (devices.length === 0) return;
    const gpus = new Map(devices.flatMap(({ gpu }) => (gpu === null ? [] : [[gpu.uuid, gpu.id] as const])));
    tryWriting('run.json', () => updateRunJson(directory, { gpus: [...gpus.values()], devices }));
    if (earlier.length === 0)
      reporter.note(`The workers are computing on ${describeDevices(workerDevices(state, []))}.`);
    if (earlier.length === 0) for (const text of weakGpuWarnings(state)) reporter.warn(text);
    const alreadyShown = deviceWarnings(earlier);
    for (const text of deviceWarnings(devices)) if (!alreadyShown.includes(text)) reporter.warn(text);
  };

  const onGenerationStart = (state: MembershipState): void => {
    const agreed = agreedPlan(state);
    if (agreed === null) return;
    updateDevices(state);
    const ranks = state.members.filter(isInGeneration).sort((a, b) => a.rank - b.rank);
    const worldSize = ranks.length;
    // Only the first generation is announced. A later one just changes the world size.
    if (firstPlan !== null && runOutline !== null) {
      runOutline = { ...runOutline, worldSize };
      return;
    }
    const { totalSteps, stepsPerEpoch, firstStep, notes, engine, numParameters } = agreed;
    firstPlan = agreed;
    const stepOffset = agreed.offsets?.steps;
    runOutline = { totalSteps, stepsPerEpoch, stepOffset, firstStep, worldSize, startedAtMs: monotonicMs() };
    notes.forEach((note) => reporter.note(note));
    const from = firstStep === 0 ? '' : ` (from step ${firstStep})`;
    reporter.note(
      `Training a model of ${parameterCount(numParameters)} for ${totalSteps} step${totalSteps === 1 ? '' : 's'}${from} with ${worldSize} worker${worldSize === 1 ? '' : 's'} on ${engine}.`,
    );
    const workers = ranks.map(({ rank, ready }) => ({ rank, metrics: ready?.metricsAddress ?? '' }));
    directory.log('training', {
      engine,
      numParameters,
      totalSteps,
      stepsPerEpoch,
      stepOffset,
      firstStep,
      dataHash: ranks[0]?.ready?.data?.hash,
      dataFingerprint: ranks[0]?.ready?.dataFingerprint,
      metrics: metricsAddress,
      workers,
    });
  };

  // The previous coordinator was killed after training had started, but before it recorded that.
  if (predecessor !== null && firstPlan === null && predecessor.membership.hasTrained)
    onGenerationStart(predecessor.membership);

  return {
    get observed() {
      return {
        shape: runOutline,
        first: firstPlan,
        last: lastProgress,
        lastMs,
        evaluations,
        replicaDifferences,
        checkpoints,
        devices,
        warnings: { ...learning.warnings },
      };
    },
    get first() {
      return firstPlan;
    },
    get trainSeconds() {
      return runOutline === null ? 0 : Math.max(0, lastMs - runOutline.startedAtMs) / 1000;
    },
    replicaDifferences,
    get last() {
      return lastProgress;
    },
    get rate() {
      return rate;
    },
    checkpoints,
    get saveFailure() {
      return saveFailure;
    },
    get refusedBatches() {
      return skipped.count;
    },
    get warnings() {
      return Object.values(learning.warnings);
    },
    get pretrained() {
      return evaluations['pretrained'] ?? null;
    },
    get trained() {
      return evaluations['trained'] ?? null;
    },
    get rawPixels() {
      return evaluations['raw-pixels'] ?? null;
    },
    message(message) {
      switch (message.kind) {
        case 'progress':
          lastProgress = message.body;
          lastMs = monotonicMs();
          metrics.progress(message.body);
          metrics.cluster.applied(performance.now());
          if (runOutline !== null) {
            const estimate = rateOf(message.body, runOutline, lastMs);
            rate = estimate.isMeasured ? estimate : null;
            reporter.progress(message.body, runOutline);
          }
          learning.step(message.body);
          break;
        case 'evaluation':
          evaluations[message.body.what] = message.body;
          metrics.evaluation(message.body);
          directory.log('evaluation', { ...message.body });
          reporter.evaluation(message.body);
          break;
        case 'batchRefused':
          onSkippedBatch(message.body);
          break;
        case 'replicasDiffered':
          replicaDifferences.push(message.body);
          metrics.replicasDiffered(message.body);
          directory.log('replicas differed', { ...message.body });
          reporter.warn(replicaText(message.body));
          break;
        case 'checkpointSaved':
          checkpoints.saved++;
          saveFailure = null;
          metrics.checkpoint('saved');
          break;
        case 'checkpointMissed': {
          const { step, hasFailed, reason } = message.body;
          metrics.checkpoint(hasFailed ? 'failed' : 'left out');
          if (hasFailed) checkpoints.failed.push({ step, reason });
          else checkpoints.leftOut++;
          if (hasFailed) saveFailure = reason;
          reporter.warn(reason);
          break;
        }
        case 'note':
          if (repeatsFolderWarning(message.body.text)) break;
          directory.log('note', { ...message.body });
          if (message.body.level === 'warn') reporter.warn(message.body.text);
          else reporter.note(message.body.text);
          break;
        default:
          break;
      }
    },
    event(event, fields) {
      const { code } = fields;
      if (typeof code === 'string') metrics.failure(code);
      if (event === 'worker lost')
        metrics.cluster.lost(typeof code === 'string' ? code : 'CIRCLET_COORDINATOR_WORKER_LOST');
      directory.log(event, fields);
      reporter.event(event, fields);
      if (event === 'xla turned off') reporter.warn(`${XLA_TURNED_OFF} The cause is that ${String(fields['reason'])}`);
    },
    crashed(crash) {
      crashes.push(crash);
      const fields = { ...crash, reason: `it ${describeCrash(crash)}` };
      directory.log('worker crashed', fields);
      reporter.event('worker crashed', fields);
    },
    withCrash({ message, worker }) {
      if (worker === undefined) return message;
      // A crash names its host without the number that tells the clones of a machine apart.
      const crash = crashes.findLast(({ pid, host }) => pid === worker.pid && host === worker.host.split('#')[0]);
      if (crash === undefined || worker.how.startsWith(describeCrash(crash))) return message;
      return `The worker ${describeProcess(crash)} ${describeCrash(crash)}: ${message}`;
    },
    versionMismatch(error) {
      const { code = '', message } = error as Error & { code?: string };
      metrics.failure(code);
      reporter.warn(message);
    },
    unauthorized(reason, numSoFar) {
      const text = strangerSentence(reason, numSoFar);
      directory.log('stranger', { reason, numSoFar, text });
      reporter.warn(text);
    },
    changed(before, after) {
      metrics.cluster.changed(before, after, performance.now());
      removedMembers(before, after).forEach(({ join }) => metrics.totals.gone(join.instance));
      const { recipe } = after.settings;
      if (recipe !== before.settings.recipe) tryWriting('recipe.yaml', () => writeRecipe(directory, recipe));
      const [plan] = after.settings.memoryPlans ?? [];
      if (plan !== undefined && plan !== before.settings.memoryPlans?.[0]) {
        const chosen = { shards: plan.numMicroBatches, activationCheckpointing: plan.checkpointing };
        tryWriting('run.json', () => updateRunJson(directory, chosen));
      }
      const { withoutXla, xlaFailure } = after.settings;
      if (withoutXla !== before.settings.withoutXla) {
        tryWriting('run.json', () => updateRunJson(directory, { withoutXla, xlaFailure }));
      }
      if (hasCommitted(before, after)) onGenerationStart(after);
      // A run can be resumed from its first checkpoint on, so `runs/latest` now points to it.
      if (before.lastCheckpoint === null && after.lastCheckpoint !== null)
        directory.publish((text) => reporter.warn(text));
    },
    failed(error) {
      directory.log('failed', { name: error.name, message: error.message });
      reporter.failed(error);
    },
  };
}

export function updateRunJson(directory: RunDirectory, fields: object): void {
  const text = readTextFile("a run's run.json", join(directory.path, 'run.json'), MAX_REPORT_BYTES);
  directory.write('run.json', `${JSON.stringify({ ...(JSON.parse(text) as object), ...fields }, null, 2)}\n`);
}
