// A generation is one fixed set of workers, like a rendezvous round of torchelastic. In each, a worker connects to the
// others, gets the same training state as they have, reports that it is ready, and trains.
import type { JsonValue } from '@circlet/checkpoint';
import type { BoundLanes, Group } from '@circlet/collective';
import { windowsOf } from '@circlet/collective/internal';
import { unlessAborted, within } from '@circlet/common/internal/waiting';
import type { ControlBodies } from '@circlet/protocol';
import { parseStoredRecipe } from '@circlet/recipe';
import { dividesAnew } from '@circlet/recipe/internal';
import type { DeviceGroup } from '@circlet/tensorflow';
import { broadcastJson } from '@circlet/training';
import { Gathering, type Move, wantsNccl } from '@circlet/training/internal';
import { adoptCheckpoints, resumedBest } from '../checkpoint/best-score.ts';
import { sparedOnResume } from '../checkpoint/checkpoints.ts';
import { assertSameArithmetic, restoreNewest, type RestoredState } from '../checkpoint/restore.ts';
import { headLayoutNote, remainingStepsNote, resumedProgress } from '../checkpoint/resume.ts';
import { decodeProgress, encodeProgress } from '../loop/progress.ts';
import { type GenerationOptions, trainGeneration } from '../loop/train-generation.ts';
import { prepareRecord } from '../run-record.ts';
import { resumedPretrained } from '../selection/pretrained-weights.ts';
import { connectionNotes } from '../telemetry/connection-notes.ts';
import { timeSteps } from '../telemetry/step-timing/time-steps.ts';
import type { GenerationWork } from './run-membership.ts';
import { formDeviceGroup } from './device-group.ts';
import { formGroup } from './generation.ts';
import { initializeWeights } from './initial-weights.ts';
import type { Participant } from './participant.ts';
import { dropShard, syncRankState } from './rank-state.ts';
import { type ReplicaCheck, replicaCheck, replicaEvidence } from './replica-check.ts';
import { hasSameData, reshard } from './reshard.ts';

interface Generation {
  /** The coordinator's message with the members and this worker's rank. */
  readonly prepare: ControlBodies['prepare'];
  readonly group: Group;
  /** The group of this node's ranks in NCCL, if they have one. */
  readonly devices: DeviceGroup | null;
  readonly signal: AbortSignal;
}

/** An abort waits this long for the ranks to take their new rows, which they do in two barriers. */
const COMMIT_MS = 2_000;

/** Returns a worker's tasks in one generation. The caller runs `form`, and then `train` when all ranks are ready. */
export function generationWork(
  self: Participant,
  sockets: BoundLanes,
  prepare: ControlBodies['prepare'],
  signal: AbortSignal,
): GenerationWork {
  const { worker, link, welcome, timeline, flight } = self;
  const { metrics, data, recipe } = worker;
  flight.begin(prepare.generation, prepare.members.length);
  let group: Group | null = null;
  let devices: DeviceGroup | null = null;
  let committing: Promise<void> | null = null;
  const commit: Move['commit'] = (barriers) => {
    signal.throwIfAborted();
    committing = barriers().finally(() => (committing = null));
    return committing;
  };
  return {
    async form() {
      const { rank, purpose, holders = [] } = prepare;
      // A worker that is not named as a holder has no rows that count, whatever it had before.
      if (recipe.head.sharded && !holders.includes(rank)) dropShard(self.rankState);
      link.setPhase(self.trainer.step, 'forming the group');
      metrics.setRank(rank, prepare.generation);
      const observers = { metrics, timeline, flight };
      group = await formGroup(sockets, prepare, welcome.job, recipe, observers, signal, link.peerTimeoutMs);
      const onShare = (share: number): void => {
        link.setPhase(self.trainer.step, 'checking the images');
        link.setProgress(share);
      };
      const warn = (text: string): void => self.log('warn', text);
      // A leaver or a stop must not wait for a newcomer's images, or for the threads in which abandoned steps still compile.
      if (willTrain(prepare)) await self.allReduceTest.run(group, signal);
      if (willTrain(prepare) && recipe.collective.nccl === true) {
        const isAble = wantsNccl(recipe, worker.engine) && welcome.withoutXla !== true;
        const attempt = [self.trainer.step, ...prepare.members.map(({ host, pid }) => `${host} ${pid}`)].join();
        const { engine } = worker;
        devices = await formDeviceGroup({ engine, group, flight, isAble, attempt, signal, log: self.log });
      }
      const options = { group, checked: prepare.data, signal, onShare, warn };
      const check = willTrain(prepare) ? await data.hashContent(options) : null;
      const generation = { prepare, group, devices, signal };
      const givesWeights = holders.length > 0 || purpose === 'handOver';
      // The coordinator refuses the workers of a differing copy, so this generation will not train.
      if (check?.isSame !== false && (!givesWeights || (await hasSameData(group, data.fingerprint)))) {
        await synchronizeState(self, generation, commit);
        if (purpose === 'handOver') return null;
      }
      return { ...readyMessage(self, generation), ...(check && { data: check }) };
    },
    train: (readRequests, giveUp) =>
      train(self, { prepare, group: group as Group, devices, signal }, { readRequests, giveUp }),
    abort(reason) {
      const abort = (): void => group?.abort(reason);
      if (committing === null) abort();
      else within(committing, COMMIT_MS, undefined).then(abort, abort);
    },
    async close() {
      await devices?.[Symbol.asyncDispose]();
      await group?.[Symbol.asyncDispose]();
    },
  };
}

function willTrain({ purpose }: Generation['prepare']): boolean {
  return purpose === 'start' || purpose === 'continue';
}

/** Gives all ranks one training state: a peer's, else a checkpoint's, else the initial one. */
async function synchronizeState(self: Participant, generation: Generation, commit: Move['commit']): Promise<void> {
  const { worker, link, rankState, saves, log } = self;
  const { prepare, group } = generation;
  const { rank, purpose, members, source, holders = [] } = prepare;
  // The trainers of a sharded head's holders must stay as they are until their rows have moved.
  const movesRows = holders.length > 0;
  worker.setShares(prepare.shares);
  if (purpose === 'start') await finishCheckpoint(self, generation);
  if (!movesRows) await takePlace(self, generation);

  if (prepare.receivers.length > 0) {
    const isReceiver = prepare.receivers.includes(rank);
    link.setPhase(self.trainer.step, isReceiver ? 'receiving the state' : 'passing the state on');
  }
  // Only a job that has trained has `prepare.data`, and it has shown these warnings.
  if (rank === 0 && purpose === 'start' && prepare.data == null)
    worker.data.warnings.forEach((text) => log('warn', text));
  await syncRankState(rankState, self.trainer, group, prepare, {
    settle: checkReplicas(self, generation).settle,
    restoreCheckpoint: () => restoreCheckpoint(self, generation),
    initialize: () => startNewRun(self, generation),
    onDraw() {
      link.setPhase(/* step */ 0, 'drawing the initial weights');
      link.sendHeartbeat();
    },
    onProgress: link.setProgress,
  });
  worker.setClock(rankState.progress.clock);
  saves.ageMs = purpose === 'start' ? 0 : await broadcastJson(group, source, saves.ageMs, 'age of the checkpoint');

  if (movesRows) {
    link.setPhase(self.trainer.step, 'moving the class weights');
    await reshard(self, group, prepare, { onProgress: link.setProgress, commit });
    await takePlace(self, generation);
  } else if (worker.recipe.head.sharded) {
    rankState.shard = { rank, size: members.length };
  }
}

/** Waits for a checkpoint that is under way, because it is the one to restore. After a reset, all its copies may be here. */
async function finishCheckpoint({ trainer, saves }: Participant, { group, signal }: Generation): Promise<void> {
  if (trainer.head !== undefined) await Gathering.continueIn(group, saves.gathering);
  // The gathering outlives this group too, so its end does not tell of a second break.
  const broken = AbortSignal.any([signal, windowsOf(group).signal]);
  while (group.rank === 0 ? saves.stage !== 'idle' : saves.stage === 'fetching')
    await unlessAborted(saves.nextChange(), broken);
  broken.throwIfAborted();
}

/** Gets the trainer of this rank and world size, and checks that it can compute its share of the batch. */
async function takePlace(self: Participant, { prepare, group, devices, signal }: Generation): Promise<void> {
  const { worker, link } = self;
  if (prepare.purpose === 'handOver') return;
  const size = prepare.members.length;
  link.setPhase(self.trainer.step, 'building');
  self.trainer = await worker.trainerAt({ rank: prepare.rank, size }, /* skipInit */ prepare.resumePath !== '');
  self.trainer.regroup(group, devices);
  if (!willTrain(prepare)) return;
  try {
    worker.checkShare(self.trainer, prepare);
  } finally {
    // Tracing a new share blocks the event loop. If one rank ended the generation meanwhile, the others would seem lost.
    if (dividesAnew(prepare.shares, size)) await group.barrier({ name: 'shares', signal });
  }
}

/** Returns the check that compares the ranks' weights, whose `settle` repairs those that differ from the majority. */
function checkReplicas(
  { worker, trainer, link, rankState, runFolder }: Participant,
  { group, signal }: Generation,
): ReplicaCheck {
  return replicaCheck({
    trainer,
    group,
    rankState,
    gpuName: worker.compute.gpuName,
    ended: signal,
    onDifference: (difference) => link.send('replicasDiffered', difference),
    keepEvidence: replicaEvidence(runFolder),
  });
}

/** Restores the newest checkpoint on all ranks. Returns null if there is none. */
async function restoreCheckpoint(self: Participant, generation: Generation): Promise<RestoredState | null> {
  const { worker, trainer, link, runFolder, log } = self;
  const { data, recipe } = worker;
  const { prepare, group, signal } = generation;
  const onFound = (): void => link.setPhase(trainer.step, 'restoring');
  if (prepare.resumePath !== '') onFound();
  const restored = await restoreNewest(trainer, group, {
    runFolder,
    log,
    signal,
    onFound,
    onProgress(fraction) {
      signal.throwIfAborted();
      link.setProgress(fraction);
    },
  });
  if (restored === null) return null;
  checkImages(self, prepare, restored.sampler);
  assertSameArithmetic(restored, worker.arithmetic, recipe.precision === 'bf16');
  const { step } = trainer;
  const { stepsPerEpoch } = data.sampler;
  const context = { recipe, data, runFolder, log, signal, isRunning: prepare.data != null };
  const stored = decodeProgress(restored.progress, step);
  const savedRecipe = parseStoredRecipe(restored.recipe);
  const keptOnRankZero = prepare.rank === 0 && {
    ...(await resumedBest(
      context,
      { ...restored, step },
      { ...stored, sparedSteps: await sparedOnResume(context, { ...restored, recipe: savedRecipe, progress: stored }) },
    )),
    pretrained: await resumedPretrained(context, stored.pretrained, savedRecipe.model.initialWeights),
  };
  const kept = await broadcastJson(group, 0, keptOnRankZero, 'best score');
  const saved = { ...restored, step, recipe: savedRecipe, progress: { ...stored, ...kept } };
  const progress = resumedProgress(saved, recipe, stepsPerEpoch);
  const note = remainingStepsNote({ ...saved, progress }, recipe, stepsPerEpoch);
  if (prepare.rank === 0) {
    const headNote = headLayoutNote(saved.recipe, recipe, self.welcome.recipe);
    for (const text of [headNote, prepare.data == null ? note : null]) if (text !== null) log('note', text);
    await adoptCheckpoints(context, step, progress);
  }
  return { ...restored, progress: encodeProgress(progress, step) };
}

/** Asserts that a checkpoint was trained on this data. @throws DataChangedError */
function checkImages({ worker: { data }, log }: Participant, prepare: Generation['prepare'], sampler: JsonValue): void {
  // In a job that has trained, the coordinator compares the images with those that the job began on.
  const isRunning = prepare.data != null;
  if (!isRunning && prepare.allowsChangedImages !== true) return data.mustBeThatOf(sampler);
  const { content, ...withoutContent } = sampler as Record<string, JsonValue>;
  data.mustBeThatOf(withoutContent);
  if (isRunning || prepare.rank > 0 || content == null || content === (data.content ?? content)) return;
  log(
    'warn',
    'The images differ from those of the checkpoint. Training continues on them, as --allow-changed-images asks.',
  );
}

async function startNewRun(self: Participant, { group, signal }: Generation): ReturnType<typeof initializeWeights> {
  const { trainer, link, runFolder, memory, log } = self;
  const { createEmbedder, data, recipe, verificationSets } = self.worker;
  // The worker that was expected to be rank 0 does this earlier, unless the run has started without it.
  if (group.rank === 0 && self.welcome.rank !== 0)
    for (const text of await prepareRecord(data, verificationSets, self.welcome, link)) log('warn', text);
  const shared = { createEmbedder, data, recipe, link, runFolder, memory, log, onProgress: link.setProgress, signal };
  return initializeWeights({ ...shared, trainer, group });
}

function readyMessage(self: Participant, { prepare, group, devices }: Generation): ControlBodies['ready'] {
  const { worker, trainer, rankState } = self;
  const { data } = worker;
  const { generation, members } = prepare;
  const { clock } = rankState.progress;
  return {
    generation,
    // The hash needs the step's graphs, which take long to trace.
    planHash: willTrain(prepare) ? trainer.planHash : '',
    dataFingerprint: data.fingerprint,
    engine: worker.engine.description,
    compute: worker.compute,
    metricsAddress: `${worker.metricsServer.origin}/metrics`,
    stepsPerEpoch: data.sampler.stepsPerEpoch,
    totalSteps: data.totalSteps,
    firstStep: trainer.step,
    numClasses: data.split.train.classes.length,
    numImages: data.split.train.items.length,
    numParameters: trainer.numParameters,
    notes: [
      ...worker.notes,
      ...(devices === null ? connectionNotes(group, members) : []),
      ...data.split.train.notes,
      ...data.split.train.caveats,
      ...data.sampler.notes,
    ],
    firstBatch: rankState.progress.position,
    ...(clock && { offsets: { steps: clock.stepOffset, samples: clock.sampleOffset } }),
  };
}

/** Runs the training loop and reports its speed. */
async function train(
  self: Participant,
  generation: Generation,
  controls: Pick<GenerationOptions, 'readRequests' | 'giveUp'>,
): Promise<ControlBodies['finished'] | null> {
  const { worker, link, flight } = self;
  const { prepare, group, signal } = generation;
  const replicas = checkReplicas(self, generation);
  using stepTiming = timeSteps(link, worker.data, prepare);
  const observers = { metrics: worker.metrics, timeline: self.timeline ?? self.dashboardTimeline, flight, stepTiming };
  return await trainGeneration({ ...self, ...controls, orders: prepare, observers, group, replicas, signal });
}
