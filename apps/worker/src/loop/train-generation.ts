import { join } from 'node:path';
import type { Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { type ControlBodies, REFUSED_FILE } from '@circlet/protocol';
import { canShrink, dividesAnew, microBatchesAt, unevenDealCost } from '@circlet/recipe/internal';
import { assignMicroBatches, deferredCommitFlags, type TrainingBatch, type StepRequests } from '@circlet/training';
import { countRows, microBatchRows, type Rows } from '@circlet/training/internal';
import { scoreFingerprint } from '../checkpoint/best-score.ts';
import { isAsRestored } from '../checkpoint/owed-checkpoints.ts';
import { announceCompiling } from '../control/heartbeat-status.ts';
import { untilRecorded } from '../control/until-recorded.ts';
import type { Participant } from '../elastic/participant.ts';
import { precompileForResize } from '../elastic/precompile.ts';
import { recordSkippedBatch } from '../elastic/rank-state.ts';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import { withSketchForDoctor } from '../probe/doctor-run.ts';
import { saveTrainingRecord } from '../run-record.ts';
import { showRetrievals } from '../telemetry/dashboard/show-retrievals.ts';
import { generationTelemetry } from '../telemetry/generation-telemetry.ts';
import { totalsOf } from '../telemetry/send-totals.ts';
import type { StepObservers, StepReporting } from '../telemetry/step-reports.ts';
import { isSetOnAnyRank } from './broadcast-scalar.ts';
import type { LoopExit } from './decide-saving.ts';
import { evaluateStep, type EvaluationContext, forgetSteps, type HeldOutScores } from './evaluation.ts';
import { shareInterruption } from './failed-reads.ts';
import { finishTraining } from './finish.ts';
import { stepPhases } from './phases.ts';
import { watchSlowSteps } from './slow-steps.ts';
import { train } from './train.ts';
import { generationSaving } from './validate-and-save.ts';
import { periodicValidation, type Validation } from './validation.ts';
import { type Verifier, verifier, withVerification } from './verification.ts';

export interface GenerationOptions extends Participant {
  /** The worker's telemetry. Its flight recorder logs phases and progress, to diagnose hangs. */
  readonly observers: StepObservers;
  readonly group: Group;
  /** The coordinator's orders. */
  readonly orders: Pick<ControlBodies['prepare'], 'purpose' | 'shares' | 'hasLargerShards'>;
  /** Checks that all ranks have equal weights and optimizer state. */
  readonly replicas: ReplicaCheck;
  /** Returns this rank's current requests to stop, to save a checkpoint or to leave for the next generation. */
  readonly readRequests: () => StepRequests;
  /** Dissolves the generation without finishing the step. */
  readonly giveUp: () => void;
  /** This signal is aborted when the generation is dissolved, as after the loss of a worker. */
  readonly signal: AbortSignal;
}

/**
 * Sets up and runs the training loop for one generation (one fixed set of workers, like a rendezvous round of
 * torchelastic), until training ends or the workers change.
 *
 * @returns The `finished` message for the coordinator, or null if the ranks left for the next generation.
 */
export async function trainGeneration(options: GenerationOptions): Promise<ControlBodies['finished'] | null> {
  const { worker, trainer, observers, rankState, memory: evaluationCache, group, signal } = options;
  const ownRows = takeShare(options);
  const beginMs = performance.now();
  const { reporting, profile } = generationTelemetry(options, countRows(ownRows));
  const evaluation = createEvaluationContext(options);
  // An earlier generation may have had other weights at the same step, so cached features are dropped.
  forgetSteps(evaluationCache);
  await worker.runCache.adopt();
  // A write would revoke the permit of a former rank 0 that is finishing a checkpoint. That worker has saved the record.
  if (group.rank === 0 && !options.link.folderState.isBusy) await saveTrainingRecord(evaluation);
  if (trainer.stem !== undefined) {
    reportPhase(options, trainer.step, 'computing features');
    const { position } = rankState.progress;
    const isStopped = (): boolean => options.link.stopRequested;
    // `onShare` receives the fraction that is done.
    await worker.data.cacheFeatures(trainer.stem, { position, signal, onShare: evaluation.onProgress, isStopped });
  }
  const verification = verifier(worker.verificationSets, {
    ...evaluation,
    isStopped: () => options.link.stopRequested,
  });
  const validation = createValidation(options, evaluation, reporting, verification);

  const ending = await runLoop(options, reporting, validation, ownRows);
  // `drained` means that the ranks stopped after a step, to form the next generation.
  if (ending === 'drained') return null;

  const trainSeconds = (performance.now() - beginMs) / 1000;
  const { step } = trainer;
  observers.flight.phase(step, 'evaluation');
  if (group.rank === 0) await profile.write((text) => evaluation.log('warn', text));
  const {
    path: modelPath,
    complete,
    ...model
  } = await finishTraining({
    ...evaluation,
    progress: rankState.progress,
    verification,
    complete: ending === 'complete',
    // Once the best model's weights replace the last ones, this rank has no state to continue training from.
    onRestore: () => (rankState.hasState = false),
    onEvaluated: (scores) => showRetrievals(evaluation, scores),
  });
  // No rank may exit while another still needs it for a collective op.
  await group.barrier({ name: 'end', signal });
  const skippedImages = worker.data.skipped.map(({ id, reason }) => `${id}: ${reason}`);
  observers.timeline?.flush();
  // The run's totals must include the steps since the last periodic report.
  options.link.send('totals', { totals: await totalsOf(observers.metrics) });
  return { step, modelPath, trainSeconds, complete, skippedImages, model };
}

/** Makes the data load this rank's share of each batch, and returns the rows of its micro-batches. */
function takeShare({ worker, welcome, orders: { shares }, log, group }: GenerationOptions): Rows[] {
  const { global } = worker.recipe.batch;
  const numMicroBatches = microBatchesAt({ ...welcome, shares }, group.size);
  const range = assignMicroBatches(numMicroBatches, group.size)[group.rank] ?? { first: 0, count: 0 };
  const rows = microBatchRows(global, numMicroBatches, group.size).slice(range.first, range.first + range.count);
  worker.data.deal(range, rows);
  // The coordinator has warned of the first generation's deal.
  const cost = group.rank === 0 && group.generation > 1 ? unevenDealCost(global, numMicroBatches, group.size) : null;
  if (cost !== null) log('note', cost);
  return rows;
}

/** Runs the training loop, with its callbacks connected to the coordinator and the process group. */
async function runLoop(
  options: GenerationOptions,
  reporting: StepReporting,
  validation: Validation,
  ownRows: readonly Rows[],
): Promise<LoopExit> {
  const { worker, trainer, welcome, link, observers, rankState, group, replicas, signal } = options;
  const { data, recipe } = worker;
  const world = { size: group.size, numMicroBatches: welcome.numMicroBatches, hasShardedHead: recipe.head.sharded };
  const { progress } = rankState;
  const { purpose, shares, hasLargerShards } = options.orders;
  const mayLackMemory =
    purpose === 'continue' &&
    hasLargerShards === true &&
    (await isSetOnAnyRank(group, 'memory', worker.mayLackMemory()));
  if (purpose !== 'save' && !mayLackMemory && worker.compute.device === 'cpu') trainer.head?.reserveCopy();
  const phases = stepPhases((step, phase) => reportPhase(options, step, phase), observers.timeline?.phase);
  const flushLedger = (batches: number): Promise<void> => untilRecorded(link, group.generation, batches, signal);
  const saving = generationSaving({
    ...options,
    recipe,
    data,
    arithmetic: worker.arithmetic,
    progress,
    phases,
    validation,
    mayLackMemory,
    // A checkpoint's rows wait for the next group if this one fails, so a wait for them would not end by itself.
    ended: AbortSignal.any([signal, windowsOf(group).signal]),
    isStopped: () => link.stopRequested || purpose === 'save',
    hasLeaver: () => hasLeaver(options),
    flushLedger,
  });
  const requestsOf = (mustStop: boolean) => (): StepRequests => {
    const { stop, save, regroup } = options.readRequests();
    return { stop: stop || mustStop, save: save || saving.asksToSave(), regroup };
  };
  const hasUnsavedShard = (): boolean =>
    trainer.head !== undefined && trainer.step > 0 && !isAsRestored(progress, trainer.step);
  using slowSteps = watchSlowSteps(() => hasUnsavedShard() && isUrgent(options), options.giveUp);
  return await train({
    saving,
    trainer: withSketchForDoctor(trainer, recipe, group, signal),
    data,
    progress,
    hasLargerShards,
    watchWait: slowSteps.watch,
    canShrink: canShrink(recipe, { ...welcome, shares }, group.size),
    dividesAnew: dividesAnew(shares, group.size),
    replicas,
    signal,
    onLoaded: reporting.onLoaded,
    onStep: reporting.onStep,
    onSkipped(batch) {
      recordSkippedBatch(rankState, batch);
      reporting.onSkipped(batch);
    },
    // A batch with a non-finite loss or gradient is skipped. The recipe and the run's files call it "refused".
    maxSkipped: recipe.optimizer.maxRefused,
    precision: recipe.precision,
    async flushSkippedBatches() {
      await flushLedger(progress.position);
      return join(welcome.runDirectory, REFUSED_FILE);
    },
    precompileForResize: precompileForResize(trainer, world, signal, () => announceCompiling(link, observers.flight)),
    onCheckpointAgreed: () => link.checkpointGranted(),
    phases,
    barrier: () => group.barrier({ name: 'drained', lane: 'urgent', signal }),
    // Each step all-reduces these flags, so that all ranks act on any rank's requests after the same step.
    nextCommitFlags: (mustStop) =>
      Promise.resolve(deferredCommitFlags(group.size, trainer, slowSteps.begin(requestsOf(mustStop)))),
    shareInterruption: (own) => shareInterruption({ group, signal, isStopped: () => link.stopRequested }, own),
    blankBatches: () => blankBatches(options, ownRows),
  }).finally(() => observers.stepTiming.flush(phases.take()));
}

/** Returns this rank's micro-batches with black images. Cached features and a teacher's embeddings have no such stand-in. */
function blankBatches({ worker, trainer }: GenerationOptions, ownRows: readonly Rows[]): TrainingBatch[] | undefined {
  if (trainer.stem !== undefined || worker.recipe.teacher != null) return undefined;
  const { shape } = worker.data;
  return ownRows.map(({ count }) => ({
    images: new Uint8Array(count * shape.height * shape.width * shape.channels),
    labels: new Int32Array(count),
    items: new Int32Array(count),
  }));
}

function reportPhase({ link, observers }: GenerationOptions, step: number, phase: string): void {
  link.setPhase(step, phase);
  observers.flight.phase(step, phase);
}

function createEvaluationContext(options: GenerationOptions): EvaluationContext {
  const { worker, trainer, link, observers, memory, runFolder, log, group, signal } = options;
  const { createEmbedder, data, recipe } = worker;
  const onProgress = (fractionDone: number): void => {
    link.setProgress(fractionDone);
    observers.flight.markProgress();
  };
  return { trainer, createEmbedder, data, recipe, group, link, runFolder, memory, log, onProgress, signal };
}

/** Periodically scores the validation split or else watches the test split, and scores verification sets such as LFW. */
function createValidation(
  options: GenerationOptions,
  context: EvaluationContext,
  reporting: StepReporting,
  verification: Verifier,
): Validation {
  const { progress } = options.rankState;
  const evaluation = { ...context, isStopped: () => isUrgent(options) };
  const { trainer, data, recipe, group, memory: evaluationCache } = evaluation;
  const validate = async (): Promise<HeldOutScores | null> => {
    // Only the best step's features stay cached, for the final evaluation.
    forgetSteps(evaluationCache, progress.best?.step);
    const scores = await evaluateStep(evaluation, data.validation ?? data.test);
    if (scores !== null && data.validation === null) await showRetrievals(evaluation, scores);
    reporting.onValidated(trainer.step, scores);
    // The test images are reported, so they neither choose a checkpoint nor stop the run.
    return data.validation === null ? null : scores;
  };
  const heldOutValidation = periodicValidation({
    settings: recipe.validation,
    stepsPerEpoch: data.sampler.stepsPerEpoch,
    numFrozenSteps: recipe.freezeBackbone.steps,
    group,
    progress,
    step: () => trainer.step,
    fingerprint: scoreFingerprint(recipe, data),
    // A validation must beat `startingScore`. Until one does, scores above `promisingScore` use up no patience.
    startingScore: progress.firstModel?.score,
    promisingScore: progress.firstModel?.promisingScore,
    evaluate: validate,
  });
  return withVerification(heldOutValidation, verification, evaluation, progress);
}

function hasLeaver({ link, group }: GenerationOptions): boolean {
  return link.urgentlyDrained === group.generation;
}

/** Tells whether a worker is about to be killed, because it leaves or the run stops. All other work then gives way. */
function isUrgent(options: GenerationOptions): boolean {
  return options.link.stopRequested || hasLeaver(options);
}
