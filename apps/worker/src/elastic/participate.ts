import { homedir } from 'node:os';
import { join } from 'node:path';
import { runFolderClient } from '@circlet/checkpoint';
import { bindLanes, type BoundLanes, type Group } from '@circlet/collective';
import { type ControlBodies, reportIntervalMs } from '@circlet/protocol';
import type { SecurityMode } from '@circlet/security';
import { allReduceCheck } from '@circlet/training';
import type { BuiltWorker } from '../build-worker.ts';
import { checkpointEvents, checkpointSaves } from '../checkpoint/checkpoints.ts';
import { assertSameArithmetic, restoreAll, type RestoredState, type RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { fileRequests } from '../control/file-requests.ts';
import { announceCompiling, sendHeartbeatStatus } from '../control/heartbeat-status.ts';
import type { RejectionLog } from '../control/unauthorized-peers.ts';
import { CoordinatorGoneError } from '../errors.ts';
import { broadcastFlag } from '../loop/broadcast-scalar.ts';
import type { EvaluationMemory } from '../loop/evaluation.ts';
import { initializeHead } from '../loop/initial-head.ts';
import { loadInitialWeights } from '../loop/pretrained-weights.ts';
import { checkStepsRemain } from '../loop/progress.ts';
import { trainGeneration } from '../loop/train-generation.ts';
import { unlessAborted } from '../loop/unless-aborted.ts';
import { saveFirstModel } from '../selection/first-model.ts';
import { connectionNotes } from '../telemetry/connection-notes.ts';
import { sampledTimeline } from '../telemetry/dashboard/sampled-timeline.ts';
import { flightRecord } from '../telemetry/flight-record.ts';
import { writeLocalFlightRecord } from '../telemetry/local-flight-record.ts';
import type { StepTimeline } from '../telemetry/step-timeline.ts';
import { hostLoad } from '../telemetry/step-timing/host-load.ts';
import { watchSendQueues } from '../telemetry/step-timing/send-queues.ts';
import { reportStepTiming } from '../telemetry/step-timing/report-step-timing.ts';
import { runMembership, type GenerationWork } from './run-membership.ts';
import { formGroup } from './generation.ts';
import { initialRankState, syncRankState, trainingPosition } from './rank-state.ts';
import { type ReplicaCheck, replicaCheck, replicaEvidence } from './replica-check.ts';

export interface ParticipateOptions {
  /** The address at which peers reach this host, or undefined if all peers are on this host. */
  readonly host: string | undefined;
  /** How the members of a process group authenticate each other. */
  readonly mode: SecurityMode;
  readonly rejections: Pick<RejectionLog, 'onStranger'>;
  /** A SIGTERM or Ctrl-C aborts this signal, with its name in the reason. */
  readonly leave: AbortSignal;
  /** Prints a message in the terminal of a worker that was started by hand. */
  readonly printWarning: (text: string) => void;
}

/**
 * The TCP send queues are sampled this often, which tells busy from idle within seconds. A sample can take milliseconds,
 * because the kernel walks its whole table of connections, so none is taken while the group forms.
 */
const QUEUE_SAMPLE_MS = 100;

/**
 * Trains in one generation after another, until training has finished or the coordinator dismisses this worker. A
 * generation is one fixed set of workers, like a rendezvous round of torchelastic. `runMembership` decides when one
 * begins and ends, and this function connects it to the trainer, the sockets and the checkpoints.
 *
 * @param link - The control connection to the coordinator, whose reply to this worker's join is `welcome`.
 * @throws The reason why `link` ended, or any other failure. A failed collective op ends only its generation.
 */
export async function participate(
  worker: BuiltWorker,
  link: ControlLink,
  welcome: ControlBodies['welcome'],
  timeline: StepTimeline | null,
  { host, mode, rejections, leave, printWarning }: ParticipateOptions,
): Promise<void> {
  const { metrics, data, recipe } = worker;
  const security = { mode, onStranger: rejections.onStranger };
  // `rankState` (this rank's progress) and `memory` (the features cached for evaluation) outlive a generation.
  const rankState = initialRankState();
  const memory: EvaluationMemory = { features: new Map() };
  const nowMs = (): number => performance.now();
  // This logs the worker's last operations to diagnose hangs, like PyTorch's NCCL flight recorder.
  const flight = flightRecord(nowMs);
  worker.engine.onFirstRun?.(() => announceCompiling(link, flight));
  link.onPhaseWanted(() => flight.override);
  // A worker that waits for the coordinator's disk or network is not hung.
  const sendFileRequest = fileRequests(link, () => flight.markProgress());
  const runFolder = runFolderClient(welcome.runDirectory, sendFileRequest);
  const saves = checkpointSaves({
    recipe,
    stepsPerEpoch: data.sampler.stepsPerEpoch,
    progress: rankState.progress,
    runFolder,
    nowMs,
    events: checkpointEvents(link, metrics),
  });
  const log: RunLogger = (level, text) => link.send('note', { level, text });
  const dashboardTimeline = timeline === null ? sampledTimeline(link) : null;
  /** The sockets that are bound for the next generation's process group. */
  let nextSockets: BoundLanes | null = null;
  let isOver = false;
  using allReduceTest = allReduceCheck(worker.engine);

  // The functions below share `trainer`, which is built after them and replaced when the head is re-sharded.
  /** Binds new sockets, and returns the message that tells the coordinator that this worker can join a generation. */
  async function prepareAvailable(): Promise<Omit<ControlBodies['available'], 'generation'> | null> {
    // After this worker has left, another rank writes checkpoints into the same folder.
    if (leave.aborted) await saves.settled();
    const bound = await bindLanes({ ...(host !== undefined && { host }), security, peerTimeoutMs: link.peerTimeoutMs });
    if (isOver) {
      // The control connection ended during the bind, so no generation will close these sockets.
      bound[Symbol.dispose]();
      return null;
    }
    nextSockets = bound;
    link.setPhase(trainer.step, 'waiting for the next generation');
    return {
      ...trainingPosition(rankState, trainer),
      endpoints: [...bound.endpoints],
      arithmetic: [...worker.arithmetic],
      shardedHead: recipe.head.sharded,
      metricsAddress: `${worker.metricsServer.origin}/metrics`,
    };
  }

  /**
   * Sets up the generation that `record` describes. `form` connects the process group, tests its all-reduce, hashes the
   * data, and gives all ranks one training state: a peer's, else a checkpoint's, else the initial one. `train` then
   * runs the loop, in which `readRequests` returns the requests to stop or save.
   */
  function begin(record: ControlBodies['prepare'], signal: AbortSignal): GenerationWork {
    const { rank, members, generation } = record;
    flight.begin(generation, members.length);
    const bound = nextSockets as BoundLanes;
    nextSockets = null;
    let group: Group | null = null;
    let replicas: ReplicaCheck | null = null;
    return {
      async form() {
        link.setPhase(trainer.step, 'forming the group');
        metrics.setRank(rank, generation);
        const formed = await formGroup(bound, record, welcome.job, recipe, { metrics, timeline, flight }, signal);
        group = formed;
        await allReduceTest.run(formed, signal);
        await data.hashContent({
          group: formed,
          checksCopies: record.resumePath !== '',
          signal,
          onShare: link.setProgress,
        });
        // `record.source` is the rank that passes its training state to `record.receivers`, or −1 if none has one.
        const hasStateSource = record.source >= 0;
        if (recipe.head.sharded && !hasStateSource) {
          // Re-sharding replaces the trainer, whose tensors a checkpoint in progress still reads.
          await unlessAborted(saves.settled(), signal);
          rankState.hasState = false;
        }
        const rankTrainer = await worker.trainerAt({ rank, size: members.length });
        trainer = rankTrainer;
        rankTrainer.regroup(formed);
        const restoreCheckpoint = async (): Promise<RestoredState | null> => {
          // A checkpoint that this rank is still writing is the newest one.
          await unlessAborted(saves.settled(), signal);
          if (record.resumePath !== '') link.setPhase(rankTrainer.step, 'restoring');
          const download = { signal, onProgress: link.setProgress };
          await using checkpoint = rank === 0 ? await runFolder.checkpointToResume(log, download) : null;
          if (!(await broadcastFlag(formed, 'resume', checkpoint !== null))) return null;
          link.setPhase(rankTrainer.step, 'restoring');
          const restored = await restoreAll(rankTrainer, formed, checkpoint, link.setProgress);
          data.mustBeThatOf(restored.sampler);
          assertSameArithmetic(restored, worker.arithmetic, recipe.precision === 'bf16');
          checkStepsRemain(rankTrainer.step, data.totalSteps, (text) => rank === 0 && log('note', text));
          return restored;
        };
        if (record.receivers.length > 0) {
          const isReceiver = record.receivers.includes(rank);
          link.setPhase(trainer.step, isReceiver ? 'receiving the state' : 'passing the state on');
        }
        const check = replicaCheck({
          trainer: rankTrainer,
          group: formed,
          rankState,
          gpuName: worker.compute.gpuName,
          ended: signal,
          onDifference: (difference) => link.send('replicasDiffered', difference),
          keepEvidence: replicaEvidence(runFolder),
        });
        replicas = check;
        if (rank === 0 && !hasStateSource) data.warnings.forEach((text) => log('warn', text));
        await syncRankState(rankState, rankTrainer, formed, record, {
          settle: check.settle,
          restoreCheckpoint,
          async initialize() {
            await loadInitialWeights(rankTrainer, formed, recipe, log);
            const { createEmbedder } = worker;
            const onProgress = link.setProgress;
            const shared = { createEmbedder, data, recipe, link, runFolder, memory, log, onProgress, signal };
            await saveFirstModel({ ...shared, trainer: rankTrainer, group: formed });
            await initializeHead(rankTrainer, formed, data, recipe, {
              signal,
              onBegin(numImages) {
                link.setPhase(/* step */ 0, 'initializing the class weights');
                if (rank === 0)
                  log('note', `The class weights are initialized from the embeddings of ${numImages} images.`);
              },
              onProgress: link.setProgress,
            });
          },
          onProgress: link.setProgress,
        });
        return {
          generation,
          planHash: rankTrainer.planHash,
          dataFingerprint: data.fingerprint,
          engine: worker.engine.description,
          compute: worker.compute,
          metricsAddress: `${worker.metricsServer.origin}/metrics`,
          stepsPerEpoch: data.sampler.stepsPerEpoch,
          totalSteps: data.totalSteps,
          firstStep: rankTrainer.step,
          numClasses: data.split.train.classes.length,
          numImages: data.split.train.items.length,
          numParameters: rankTrainer.numParameters,
          notes: [
            ...worker.notes,
            ...connectionNotes(formed, members),
            ...data.split.train.notes,
            ...data.split.train.caveats,
            ...data.sampler.notes,
          ],
          firstBatch: rankState.progress.position,
        };
      },
      async train(readRequests) {
        const endpoints = members.toSorted((a, b) => a.rank - b.rank).map((member) => member.endpoints);
        using queues = watchSendQueues({ endpoints, rank, intervalMs: QUEUE_SAMPLE_MS });
        const send = (timing: ControlBodies['pace']): void => link.send('pace', timing);
        const intervalMs = reportIntervalMs(members.length);
        const stepTiming = reportStepTiming({ send, load: hostLoad(), queues, nowMs, intervalMs });
        return await trainGeneration({
          worker,
          trainer,
          welcome,
          link,
          observers: { metrics, timeline: timeline ?? dashboardTimeline, flight, stepTiming },
          rankState,
          memory,
          saves,
          runFolder,
          group: group as Group,
          replicas: replicas as ReplicaCheck,
          readRequests,
          signal,
        });
      },
      abort: (reason) => group?.abort(reason),
      async end(keepsGroup) {
        if (!keepsGroup) await group?.[Symbol.asyncDispose]();
      },
    };
  }

  const onEnded = (): void => {
    const { reason } = link.ended as { readonly reason: unknown };
    // The coordinator normally collects each worker's log of its last operations. Without it, each writes its own.
    if (!(reason instanceof CoordinatorGoneError)) return;
    const fallbackFolder = join(homedir(), '.circlet');
    const options = { runDirectory: welcome.runDirectory, fallbackFolder, cause: reason.message, rank: metrics.rank };
    const file = writeLocalFlightRecord(options, flight);
    if (file !== null) printWarning(`This worker's last operations are recorded in ${file}`);
  };
  link.ended.addEventListener('abort', onEnded, { once: true });

  link.setPhase(/* step */ 0, 'building');
  let trainer = await worker.trainerAt({ rank: welcome.rank, size: welcome.worldSize });
  // Each call compiles one graph. Yielding to the event loop between them lets heartbeats go out.
  while (trainer.compileAhead(welcome.worldSize)) await new Promise((resolve) => setImmediate(resolve));
  using _heartbeats = sendHeartbeatStatus(link, flight);
  try {
    await runMembership({
      link,
      prepareAvailable,
      dataPosition: () => ({ batches: rankState.progress.position, refused: rankState.refused }),
      begin,
      leave,
      onFailure: () => link.send('flightRecord', flight.entries()),
    });
  } finally {
    isOver = true;
    (nextSockets as BoundLanes | null)?.[Symbol.dispose]();
    await saves.settled();
  }
}
