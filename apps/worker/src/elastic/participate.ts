import { runFolderClient } from '@circlet/checkpoint';
import { portsFor } from '@circlet/common/internal';
import type { ControlBodies } from '@circlet/protocol';
import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import { dividesAnew } from '@circlet/recipe/internal';
import type { SecurityMode } from '@circlet/security';
import { allReduceCheck } from '@circlet/training';
import type { BuiltWorker } from '../build-worker.ts';
import { checkpointSaves } from '../checkpoint/checkpoints.ts';
import type { RunLogger } from '../checkpoint/restore.ts';
import type { ControlLink } from '../control/control-link.ts';
import { fileRequests } from '../control/file-requests.ts';
import { sendHeartbeatStatus } from '../control/heartbeat-status.ts';
import { bindPeerSockets, type PeerSockets } from '../control/peer-sockets.ts';
import type { RejectionLog } from '../control/unauthorized-peers.ts';
import { checkpointEvents } from '../telemetry/checkpoint-events.ts';
import { sampledTimeline } from '../telemetry/dashboard/sampled-timeline.ts';
import { startFlightRecord } from '../telemetry/start-flight-record.ts';
import type { StepTimeline } from '../telemetry/step-timeline.ts';
import { runMembership } from './run-membership.ts';
import { generationWork } from './generation-work.ts';
import type { Participant } from './participant.ts';
import { tryCompileAhead } from './precompile.ts';
import { initialRankState, trainingPosition } from './rank-state.ts';

export interface ParticipateOptions {
  readonly coordinator: string;
  /** The value of `--host`. By default, peers reach this worker at the address from which it reaches its coordinator. */
  readonly host: string | undefined;
  /** How the members of a process group authenticate each other. */
  readonly mode: SecurityMode;
  /** Reports unauthorized peers. */
  readonly rejections: RejectionLog;
  /** A SIGTERM or Ctrl-C aborts this signal, with its name in the reason. */
  readonly leave: AbortSignal;
  /** Prints a message in the terminal of a worker that was started by hand. */
  readonly printWarning: (text: string) => void;
}

/**
 * Trains in one generation after another, until training has finished or the coordinator dismisses this worker. A
 * generation is one fixed set of workers, like a rendezvous round of torchelastic. This function builds what
 * outlives a generation: the trainer, the progress, the evaluation cache and the checkpoint writer.
 *
 * @param link - The control connection to the coordinator, whose reply to this worker's join is `welcome`.
 * @param timeline - The profiler of a run that traces every step, or null.
 * @throws The reason why `link` ended, or any other failure. A failed collective op ends only its generation.
 */
export async function participate(
  worker: BuiltWorker,
  link: ControlLink,
  welcome: ControlBodies['welcome'],
  timeline: StepTimeline | null,
  options: ParticipateOptions,
): Promise<void> {
  const { metrics, data, recipe } = worker;
  const rankState = initialRankState();
  const flight = startFlightRecord(worker, link, welcome.runDirectory, options.printWarning);
  // The run's files are reached through the coordinator. Waiting for its disk or network does not count as a hang.
  const sendFileRequest = fileRequests(link, () => flight.markProgress());
  const runFolder = runFolderClient(welcome.runDirectory, sendFileRequest);
  const saves = checkpointSaves({
    recipe,
    stepsPerEpoch: data.sampler.stepsPerEpoch,
    progress: rankState.progress,
    runFolder,
    nowMs: () => performance.now(),
    folder: () => link.folderState,
    onProgress: () => flight.markProgress(),
    events: checkpointEvents(link, metrics),
  });
  const log: RunLogger = (level, text) => link.send('note', { level, text });
  // A run that does not trace every step still profiles single steps for the dashboard.
  const dashboardTimeline = timeline === null ? sampledTimeline(link) : null;
  // This self-test is compiled once, and can then check the all-reduce of any process group.
  using allReduceTest = allReduceCheck(worker.engine);

  link.setPhase(/* step */ 0, 'building');
  // Building blocks the event loop, so the last heartbeat would otherwise name the phase before.
  link.sendHeartbeat();
  const self: Participant = {
    worker,
    link,
    welcome,
    rankState,
    memory: { features: new Map() },
    runFolder,
    saves,
    allReduceTest,
    flight,
    timeline,
    dashboardTimeline,
    log,
    trainer: await worker.trainerAt({ rank: welcome.rank, size: welcome.worldSize }),
  };
  // A model that fails on the planned micro-batches is broken, which should show before the others wait for this worker.
  const compileNext = (size: number): boolean =>
    dividesAnew(welcome.shares, size) ? tryCompileAhead(self.trainer, size) : self.trainer.compileAhead(size);
  // Each call compiles one graph. Yielding to the event loop between them lets heartbeats go out.
  while (compileNext(welcome.worldSize)) await new Promise((resolve) => setImmediate(resolve));
  using _heartbeats = sendHeartbeatStatus(link, flight);
  await runGenerations(self, options);
}

/** Follows the coordinator's orders. For each generation, `prepareAvailable` binds sockets and `begin` takes them. */
async function runGenerations(self: Participant, options: ParticipateOptions): Promise<void> {
  const { mode, rejections, leave } = options;
  const { worker, link, rankState, saves, flight } = self;
  const security = { mode, onStranger: rejections.onStranger };
  /** The sockets that are bound for the next generation's process group. */
  let nextSockets: PeerSockets | null = null;
  let isOver = false;

  /** Binds new sockets, and returns the message that tells the coordinator that this worker can join a generation. */
  async function prepareAvailable(): Promise<Omit<ControlBodies['available'], 'generation'> | null> {
    // The coordinator must be the first to give up on a silent rank, and it waits longer for one that holds a shard.
    // That time counts twice, because TCP may take as long again to resume after an outage.
    const peerTimeoutMs = link.peerTimeoutMs + (worker.recipe.head.sharded ? 2 * SHARD_PATIENCE_MS : 0);
    const ports = portsFor('worker', self.welcome.portRange);
    const bound = await bindPeerSockets(options, { ports, security, peerTimeoutMs }, link.ended);
    if (isOver) {
      // The control connection ended during the bind, so no generation will close these sockets.
      bound[Symbol.dispose]();
      return null;
    }
    nextSockets = bound;
    link.setPhase(self.trainer.step, 'waiting for the next generation');
    return {
      ...trainingPosition(rankState, self.trainer),
      writingStep: saves.writingStep,
      fewestShards: worker.fewestShards(),
      endpoints: [...bound.endpoints],
      // These are the host's properties that affect rounding. A deterministic run needs them equal on all workers.
      arithmetic: [...worker.arithmetic],
      shardedHead: worker.recipe.head.sharded,
      metricsAddress: `${worker.metricsServer.origin}/metrics`,
    };
  }

  try {
    await runMembership({
      link,
      prepareAvailable,
      dataPosition: () => ({ batches: rankState.progress.position, refused: rankState.refused }),
      begin(prepare, signal, onBroken) {
        nextSockets?.untilStale().then(
          () => onBroken('its host has a new address'),
          () => undefined,
        );
        const work = generationWork(self, nextSockets as PeerSockets, prepare, signal);
        nextSockets = null;
        return work;
      },
      leave,
      onFailure: () => link.send('flightRecord', flight.entries()),
    });
  } finally {
    isOver = true;
    (nextSockets as PeerSockets | null)?.[Symbol.dispose]();
    saves.gathering?.abandon();
    await saves.delivered();
  }
}
