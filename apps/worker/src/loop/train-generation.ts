import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DOUBTFUL_FACES_FILE, type RunFolder, TRAINING_RECORD_FILE } from '@circlet/checkpoint';
import type { Group } from '@circlet/collective';
import { replaceFile } from '@circlet/common';
import { engineSimilarity } from '@circlet/inference';
import { type ControlBodies, REFUSED_FILE } from '@circlet/protocol';
import { isPairLevel } from '@circlet/recipe';
import { assignMicroBatches, createCommitFlags, type Trainer, type StepRequests } from '@circlet/training';
import type { TrainingData } from '@circlet/training/loader';
import type { BuiltWorker } from '../build-worker.ts';
import type { BackgroundSaves } from '../checkpoint/background-saves.ts';
import { generationCheckpoints } from '../checkpoint/checkpoints.ts';
import type { RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { announceCompiling } from '../control/heartbeat-status.ts';
import { untilRecorded } from '../control/until-recorded.ts';
import { precompileForResize } from '../elastic/precompile.ts';
import { type RankState, recordSkippedBatch } from '../elastic/rank-state.ts';
import type { ReplicaCheck } from '../elastic/replica-check.ts';
import { densityReporter } from '../telemetry/dashboard/density-reporter.ts';
import { retrievals } from '../telemetry/dashboard/retrievals.ts';
import { recordSteps } from '../telemetry/record-steps.ts';
import { type StepObservers, stepReporting } from '../telemetry/step-reports.ts';
import { evaluateStep, type EvaluationMemory, forgetSteps, type HeldOutScores } from './evaluation.ts';
import { finishTraining } from './finish.ts';
import { stepPhases } from './phases.ts';
import { train } from './train.ts';
import { periodicValidation } from './validation.ts';
import { withVerification } from './verification.ts';

const COMPUTING_FEATURES = 'computing features';

/** `welcome` has the run's settings from the coordinator, which `link` connects to. `saves` writes checkpoints. */
export interface GenerationOptions {
  readonly worker: BuiltWorker;
  readonly trainer: Trainer;
  readonly welcome: ControlBodies['welcome'];
  readonly link: ControlLink;
  readonly observers: StepObservers;
  readonly rankState: RankState;
  readonly memory: EvaluationMemory;
  readonly saves: BackgroundSaves;
  readonly runFolder: RunFolder;
  readonly group: Group;
  /** Checks that all ranks have equal weights and optimizer state. */
  readonly replicas: ReplicaCheck;
  /** Returns this rank's current requests to stop, to save a checkpoint or to leave for the next generation. */
  readonly readRequests: () => StepRequests;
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
  const { worker, trainer, welcome, link, observers, rankState, saves, runFolder, group, replicas, signal } = options;
  const { memory } = options;
  const { data, recipe, threads, engine } = worker;
  const { progress } = rankState;
  const { rank, size, generation } = group;
  // `deal` tells the data loader which micro-batches of the global batch this rank loads.
  const localMicroBatches = assignMicroBatches(welcome.numShards, size)[rank] ?? { first: 0, count: 0 };
  data.deal(localMicroBatches);
  const beginMs = performance.now();
  const images = localMicroBatches.count * (recipe.batch.global / welcome.numShards);
  const reporting = stepReporting(link, observers, data, recipe, { images, rank, flops: trainer.flopsPerStep ?? 0 });
  const warn = (text: string): void => link.send('note', { level: 'warn', text });
  // `density` sends similarity histograms to the dashboard, and `profile` collects step timings for profile.json.
  const density = densityReporter({
    send: (message) => link.send('density', message),
    nowMs: () => performance.now(),
    isRankZero: rank === 0,
    betweenImages: recipe.losses.some(isPairLevel),
  });
  const profile = recordSteps({
    recipe,
    worldSize: size,
    runFolder,
    images,
    gradientShapes: trainer.gradientShapes,
    threads,
    engine: engine.description,
    now: () => new Date(),
  });
  // Reports the completed fraction of a long phase. `flight` is the flight recorder, by which hangs are diagnosed.
  const onProgress = (fraction: number): void => {
    link.setProgress(fraction);
    observers.flight.markProgress();
  };
  const log: RunLogger = (level, text) => link.send('note', { level, text });
  const { createEmbedder } = worker;
  const evaluation = { trainer, createEmbedder, data, recipe, group, link, runFolder, memory, log, onProgress, signal };
  // An earlier generation may have had other weights at the same step, so cached features are dropped.
  forgetSteps(memory);
  const validate = async (): Promise<HeldOutScores | null> => {
    forgetSteps(memory, progress.best?.step);
    const scores = await evaluateStep(evaluation, data.validation ?? data.test);
    if (scores !== null && data.validation === null) await showRetrievals(scores);
    return scores;
  };
  // Shows nearest neighbors of held-out (`unseen`) images on the dashboard. They are optional, so a failure only warns.
  const showRetrievals = async ({ embedded }: HeldOutScores): Promise<void> => {
    const { unseen } = data.split;
    if (unseen === null) return;
    using similarityBlock = engineSimilarity();
    const shown = await retrievals(trainer.step, embedded, unseen, data, similarityBlock).catch((error: Error) => {
      warn(`the dashboard will show no images: ${error.message}`);
      return null;
    });
    if (shown !== null) link.send('retrievals', shown);
  };
  // The ledger is the coordinator's file that records which batches were trained or skipped.
  const flushLedger = (batches: number): Promise<void> => untilRecorded(link, generation, batches, signal);
  const checkpoints = generationCheckpoints({
    trainer,
    recipe,
    train: data.split.train,
    content: data.content,
    sampler: data.sampler,
    arithmetic: worker.arithmetic,
    progress,
    group,
    ended: signal,
    runFolder,
    saves,
    flushLedger,
  });
  if (rank === 0) await saveTrainingRecord(data, runFolder, { step: trainer.step, signal, warn });
  if (trainer.stem !== undefined) {
    // `stem` is the frozen first layers, whose output is computed once. `position` is the index of the next batch.
    link.setPhase(trainer.step, COMPUTING_FEATURES);
    observers.flight.phase(trainer.step, COMPUTING_FEATURES);
    await data.cacheFeatures(trainer.stem, {
      position: progress.position,
      signal,
      onShare: onProgress,
      isStopped: () => link.stopRequested,
    });
  }
  const heldOutValidation = periodicValidation({
    settings: recipe.validation,
    stepsPerEpoch: data.sampler.stepsPerEpoch,
    group,
    progress,
    step: () => trainer.step,
    startingScore: memory.firstModelScore,
    promisingScore: memory.promisingScore,
    evaluate: async () => reporting.onValidated(trainer.step, await validate()),
  });
  const ending = await train({
    trainer,
    data,
    progress,
    onLoaded: reporting.onLoaded,
    onStep(result) {
      reporting.onStep(result);
      profile.add(result);
      density.step(result.step, result.pending);
    },
    onSkipped(batch) {
      recordSkippedBatch(rankState, batch);
      reporting.onSkipped(batch);
    },
    maxSkipped: recipe.optimizer.maxRefused,
    async flushSkippedBatches() {
      await flushLedger(progress.position);
      return join(welcome.runDirectory, REFUSED_FILE);
    },
    precompileForResize: precompileForResize(
      trainer,
      { size, numMicroBatches: welcome.numShards, hasFixedSize: recipe.head.sharded },
      signal,
      () => announceCompiling(link, observers.flight),
    ),
    signal,
    onCheckpointAgreed: () => link.checkpointGranted(),
    phases: stepPhases((step, phase) => {
      link.setPhase(step, phase);
      observers.flight.phase(step, phase);
    }, observers.timeline?.phase),
    barrier: () => group.barrier({ name: 'drained', lane: 'urgent', signal }),
    // Each step all-reduces these flags, so that all ranks act on any rank's requests after the same step.
    nextCommitFlags: () => createCommitFlags(group.size, trainer, options.readRequests),
    replicas,
    validation: withVerification(heldOutValidation, worker.verificationSets, evaluation),
    checkpoints,
  });
  // `drained` means that the ranks stopped after a step, to form the next generation.
  if (ending === 'drained') return null;
  const trainSeconds = (performance.now() - beginMs) / 1000;
  const { step } = trainer;
  observers.flight.phase(step, 'evaluation');
  if (rank === 0) await profile.write(warn);
  const complete = ending === 'complete';
  const modelPath = await finishTraining({
    ...evaluation,
    progress,
    complete,
    onRestore: () => (rankState.hasState = false),
    onEvaluated: showRetrievals,
  });
  // No rank may exit while another still needs it for a collective op.
  await group.barrier({ name: 'end', signal });
  const skippedImages = data.skipped.map(({ id, reason }) => `${id}: ${reason}`);
  observers.timeline?.flush();
  return { step, modelPath, trainSeconds, complete, skippedImages };
}

/**
 * Saves the training record (what the run trains on) and the list of photos with no face or several. After step 0, the
 * record is saved only if this host sees that the run folder lacks it. A failed write only warns.
 */
async function saveTrainingRecord(
  data: TrainingData,
  runFolder: RunFolder,
  {
    step,
    signal,
    warn,
  }: { readonly step: number; readonly signal: AbortSignal; readonly warn: (text: string) => void },
): Promise<void> {
  const save = (name: string, json: string): Promise<string> =>
    runFolder.saveFile(name, (path) => replaceFile(path, (partial) => writeFile(partial, json)), signal);
  if (data.doubtfulFaces !== undefined && !existsSync(join(runFolder.path, DOUBTFUL_FACES_FILE))) {
    await save(DOUBTFUL_FACES_FILE, JSON.stringify(data.doubtfulFaces, null, 2)).catch((error: Error) => {
      signal.throwIfAborted();
      warn(`the doubtful photos cannot be listed: ${error.message}`);
    });
  }
  const isSeenMissing = (): boolean =>
    existsSync(runFolder.path) && !existsSync(join(runFolder.path, TRAINING_RECORD_FILE));
  if (step > 0 && !isSeenMissing()) return;
  try {
    await save(TRAINING_RECORD_FILE, JSON.stringify(await data.trainingRecord()));
  } catch (error) {
    signal.throwIfAborted();
    warn(`the model will have no record of what it was trained on: ${(error as Error).message}`);
  }
}
