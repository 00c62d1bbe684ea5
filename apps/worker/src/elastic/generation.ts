import { type BoundLanes, connectGroup, type Group } from '@circlet/collective';
import { unlessAborted } from '@circlet/common/internal/waiting';
import type { ControlBodies } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { StepObservers } from '../telemetry/step-reports.ts';

/** A process group that has not connected within this multiple of the peer timeout has a member that cannot reach another. */
export const CONNECT_TIMEOUT_FACTOR = 2;
/** A blocked port must be reported soon, whatever the peer timeout is. The coordinator repeats an attempt that fails. */
export const MAX_CONNECT_MS = 40_000;

/**
 * Connects the process group of a generation, as `init_process_group` does in PyTorch. The group takes over the bound
 * sockets in `lanes`, and reports its collective ops to the metrics, the timeline and the flight recorder.
 *
 * @throws CollectiveError if a member does not connect, or the signal's reason if it is aborted first.
 */
export async function formGroup(
  lanes: BoundLanes,
  { generation, rank, purpose, members, donors = [] }: ControlBodies['prepare'],
  job: string,
  recipe: Recipe,
  { metrics, timeline, flight }: Pick<StepObservers, 'metrics' | 'timeline' | 'flight'>,
  signal: AbortSignal,
  peerTimeoutMs: number = lanes.peerTimeoutMs,
): Promise<Group> {
  const { algorithm, chunkKilobytes, streams } = recipe.collective;
  const connecting = connectGroup(lanes, {
    job,
    generation,
    rank,
    endpoints: [...members, ...donors].sort((a, b) => a.rank - b.rank).map(({ endpoints }) => endpoints),
    // A group that runs no step need not measure its network.
    algorithm: purpose === 'handOver' || purpose === 'save' ? 'ring' : algorithm,
    chunkBytes: chunkKilobytes === null ? null : chunkKilobytes * 1024,
    streams,
    connectTimeoutMs: Math.min(MAX_CONNECT_MS, CONNECT_TIMEOUT_FACTOR * peerTimeoutMs),
    deadlockWarningMs: null, // The coordinator diagnoses hangs.
    onCollective(report) {
      metrics.collective(report);
      timeline?.collective(report);
    },
    onBegin: (activity) => flight.collective(activity),
    onWait(wait) {
      metrics.wait(wait);
      timeline?.wait(wait);
    },
  });
  return await unlessAborted(connecting, signal).catch((error: unknown) => {
    // The peers may never connect, so an abort does not wait for them. A group that still forms is closed.
    connecting.then((group) => group[Symbol.asyncDispose]()).catch(() => undefined);
    lanes[Symbol.dispose]();
    throw error;
  });
}
