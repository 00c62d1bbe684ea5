import type { Group } from '@circlet/collective';
import type { ControlBodies } from '@circlet/protocol';
import { createCommitFlags, type StepRequests } from '@circlet/training';
import {
  recordSkippedBatch,
  broadcastScalar,
  type RankState,
  timedRequests,
  risksUnsavedSteps,
  train,
  unlessAborted,
  untilRecorded,
  watchFirstStep,
} from '@circlet/worker/simulation';
import type { Disk } from './disk.ts';
import type { SimulatedLink } from './link.ts';
import type { SimulatedProcess } from './process.ts';
import type { SimulatedTrainer } from './trainer.ts';

export interface SimulatedTraining {
  readonly process: SimulatedProcess;
  readonly trainer: SimulatedTrainer;
  readonly group: Group;
  readonly link: SimulatedLink;
  readonly rankState: RankState;
  readonly signal: AbortSignal;
  readonly saves: SimulatedSaves;
  readonly disk: Disk;
  readonly folder: string;
  readonly isSharded: boolean;
  readonly totalSteps: number;
  readonly stepsPerEpoch: number;
  readonly checkpointEvery: number;
  readonly writeMs: () => number;
  readonly readRequests: () => StepRequests;
  readonly giveUp: () => void;
  readonly onlySaves: boolean | undefined;
  readonly onDiffer: (problem: string) => void;
}

/** Tracks a simulated worker's checkpoint writes across generations. */
export interface SimulatedSaves {
  writing: Promise<void> | null;
  /** Keeps the running write from being published. */
  drop: () => void;
}

/** Evaluating and saving the final model takes this long. */
const EVALUATION_MS = 300;

/**
 * Stands in for the worker's `trainGeneration`. It runs the real training loop and step commit over simulated gradients
 * and checkpoints.
 */
export async function trainSimulated(training: SimulatedTraining): Promise<ControlBodies['finished'] | null> {
  const { process, trainer, group, link, rankState, signal, totalSteps } = training;
  const { inbox } = link;
  const { progress } = rankState;
  const checkpoints = checkpointsOf(training);
  const hasLeaver = (): boolean => inbox.urgentlyDrained === group.generation;
  const readRequests = timedRequests({
    recipe: { checkpoints: { everyMinutes: 0 }, head: { sharded: training.isSharded } } as never,
    rank: group.rank,
    saves: checkpoints,
    readRequests: training.readRequests,
    hasLeaver,
  });
  const isInTheWay = (): boolean =>
    risksUnsavedSteps({
      isSharded: training.isSharded,
      step: trainer.step,
      restoredStep: progress.restoredStep,
      isEnding: link.stopRequested || hasLeaver(),
    });
  using firstStep = watchFirstStep(isInTheWay, training.giveUp, (intervalMs, tick) => {
    const stop = new AbortController();
    const repeat = (): Promise<void> => process.sleep(intervalMs, stop.signal).then(tick).then(repeat);
    repeat().catch(() => undefined);
    return () => stop.abort();
  });
  const ending = await train({
    trainer,
    data: { totalSteps, batches: (batch: number) => Promise.resolve([batch]) } as never,
    progress,
    hasShardedHead: training.isSharded,
    onlySaves: training.onlySaves,
    onLoaded: () => undefined,
    // No simulated disk fails.
    shareInterruption: () => Promise.resolve(false),
    blankBatches: () => undefined,
    onStep({ step, batch }) {
      if (group.rank !== 0) return;
      const epoch = (step + 1) / training.stepsPerEpoch;
      link.send('progress', { ...NO_SCORES, step, batch, epoch });
    },
    onSkipped(skipped) {
      recordSkippedBatch(rankState, skipped);
      const { step, batch, pending } = skipped;
      const { loss, gradientNorm } = pending;
      link.send('batchRefused', { step, batch, rank: group.rank, loss, gradientNorm, images: [] });
    },
    maxSkipped: 5,
    precision: 'fp32',
    flushSkippedBatches: async () => {
      await untilRecorded({ send: link.send, expect: inbox.expect }, group.generation, progress.position, signal);
      return 'refused.jsonl';
    },
    precompileForResize: () => undefined,
    onCheckpointAgreed: inbox.checkpointGranted,
    signal,
    phases: { run: (_phase, _step, body) => body(), take: () => ({}) },
    barrier: () => group.barrier({ name: 'drained', lane: 'urgent', signal }),
    async nextCommitFlags() {
      const commitFlags = await createCommitFlags(group.size, trainer, firstStep.begin(readRequests));
      return {
        ...commitFlags,
        outcome() {
          const decided = commitFlags.outcome();
          if (decided.differ) training.onDiffer(`replicas differ at the vote of step ${trainer.step}`);
          return decided;
        },
      };
    },
    replicas: { settle: () => Promise.resolve() } as never,
    validation: { isDue: () => false, isBestAt: () => false, hasStalled: false, run: () => Promise.resolve() } as never,
    checkpoints,
  });
  if (ending === 'drained') return null;
  await process.sleep(EVALUATION_MS);
  await broadcastScalar(group, 'model', 1);
  await group.barrier({ name: 'end', signal });
  const complete = ending === 'complete';
  return { step: trainer.step, modelPath: `${training.folder}/model`, trainSeconds: 1, complete, skippedImages: [] };
}

const NO_SCORES = {
  ...{ loss: 1, learningRate: 1, gradientNorm: 1, images: 1, seconds: [], meanPositive: 0, meanNegative: 0 },
  ...{ positiveQuantiles: [], negativeQuantiles: [] },
};

/**
 * Models the worker's checkpoints: all ranks agree, the ledger is flushed first, and rank 0 writes in the background.
 */
function checkpointsOf(
  training: SimulatedTraining,
): Parameters<typeof train>[0]['checkpoints'] & Parameters<typeof timedRequests>[0]['saves'] {
  const { process, trainer, group, link, rankState, signal, saves, disk, folder, checkpointEvery } = training;
  const written = (): Promise<void> => unlessAborted(saves.writing ?? Promise.resolve(), signal);
  let fetchingStep: number | null = null;
  return {
    isOverdue: () => false,
    isOwed: () => false,
    get fetchingStep() {
      return fetchingStep;
    },
    isDue: (step) => step > 0 && step % checkpointEvery === 0,
    async save(occasion) {
      const isLast = occasion === 'complete' || occasion === 'stopped';
      if (occasion !== 'due') await written();
      if ((await broadcastScalar(group, 'checkpoint', saves.writing === null ? 1 : 0)) === 0) return;
      const { position } = rankState.progress;
      const saved = { step: trainer.step, replica: trainer.held, progress: { position } };
      const draft = group.rank === 0 ? disk.draft(folder, saved) : null;
      await untilRecorded({ send: link.send, expect: link.inbox.expect }, group.generation, position, signal);
      if (draft === null) return;
      let isDropped = false;
      saves.drop = () => void (isDropped = true);
      const writeMs = training.writeMs();
      // A sharded head's rows arrive in the first half of the write, and only while the group lasts.
      fetchingStep = training.isSharded ? saved.step : null;
      const write = async (): Promise<void> => {
        await process.sleep(writeMs / 2);
        isDropped ||= fetchingStep !== null && signal.aborted;
        fetchingStep = null;
        await process.sleep(isDropped ? 0 : writeMs / 2);
        const path = isDropped ? null : draft.name();
        if (path !== null) link.send('checkpointSaved', { step: saved.step, path });
        saves.writing = null;
      };
      saves.writing = write();
      if (isLast) await written();
    },
    finish: written,
    giveWay: () => Promise.resolve(fetchingStep === null ? undefined : saves.drop()),
  };
}
