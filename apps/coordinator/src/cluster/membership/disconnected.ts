import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import { isShardNeeded } from './sharded-head.ts';
import {
  isInGeneration,
  isTraining,
  isUrgent,
  type WorkerLoss,
  type MembershipState,
  type MemberState,
} from './state.ts';
import { DEFAULT_TIMEOUTS, pingIntervalMs } from './timeouts.ts';

/** Returns the time within which one outage ends all connections. It is just over a heartbeat's interval. */
export function outageWindowMs(settings: Pick<MembershipState['settings'], 'pingIntervalMs'>): number {
  return (settings.pingIntervalMs ?? pingIntervalMs(1)) + 50;
}

/** Why a worker counts as lost. `how` continues "rank 1 …", and `isGone` means that its process is known to be dead. */
export const CUT_OFF: WorkerLoss = {
  code: 'CIRCLET_COORDINATOR_WORKER_LOST',
  how: 'does not answer: its process is stopped or gone, or its link is dead',
  isGone: false,
};

/**
 * Decides whether to give up on a disconnected worker, and returns the reason as a `WorkerLoss`. If a worker that
 * can continue without it has stayed connected, the fault is this worker's. Otherwise the coordinator itself was cut
 * off, stopped or replaced, and all workers get time to reconnect.
 */
export function lossOfDisconnected(state: MembershipState, member: MemberState, nowMs: number): WorkerLoss | null {
  const { members, settings } = state;
  const { silenceMs, buildingSilenceMs, coordinatorWaitMs } = settings;
  const { connectionMs: disconnectedAtMs, rank, waitingReport } = member;
  // A worker without current weights cannot continue in place of one that has them.
  const canReplaceMember = (other: MemberState): boolean => hasCurrentWeights(other) || !hasCurrentWeights(member);
  const connected = members.filter((other) => !other.isDisconnected && canReplaceMember(other));
  // `connectionMs` is when a worker connected or, if it is disconnected, when its connection ended.
  const firstConnectedMs = Math.min(...connected.map((other) => other.connectionMs));
  const hasOtherStayed = firstConnectedMs < disconnectedAtMs;
  // The short wait shows whether the other connections are about to end too.
  if (hasOtherStayed) return nowMs - disconnectedAtMs >= reconnectWaitMs(state, member) ? CUT_OFF : null;
  // All were cut off. While none is back, wait as long as workers retry. Once one is back, the rest get `silenceMs`.
  const noneHasReturned = connected.length === 0;
  const awayMs = nowMs - (noneHasReturned ? disconnectedAtMs : firstConnectedMs);
  const patienceMs = noneHasReturned ? Math.max(silenceMs, coordinatorWaitMs) : silenceMs;
  // A worker that has no rank and has not reported its state is still compiling, during which it cannot reconnect.
  const isCompiling = rank < 0 && waitingReport === null;
  if (awayMs <= (isCompiling ? buildingSilenceMs : patienceMs)) return null;
  const how = `has not come back within ${(awayMs / 1000).toFixed(0)} s`;
  return { code: 'CIRCLET_COORDINATOR_WORKER_SILENT', how, isGone: false };
}

/**
 * Tells whether to keep waiting for a silent worker, because its shard of the head would be lost with it. A process that
 * dies closes its connection before the heartbeat timeout, and so gets no such time.
 */
export function isShardAwaited(state: MembershipState, member: MemberState, nowMs: number): boolean {
  const { settings } = state;
  const { isDisconnected, lastHeartbeatMs } = member;
  if (!settings.hasShardedHead || hasClosedItself(settings, member) || nowMs - lastHeartbeatMs > SHARD_PATIENCE_MS)
    return false;
  if (isTraining(state)) return isInGeneration(member);
  // A worker that its peers have lost too is not awaited.
  return isDisconnected && state.failedGroups === undefined && isShardNeeded(state, member);
}

/** After a silence, TCP may take as long again to notice a reset. But the worker may have died in it, hence this limit. */
const MAX_LATE_RESET_MS = 10_000;

/**
 * A reset looks like a death, so only a shard of the head is worth a longer wait, and a stop or a leaver cannot afford it.
 * A local worker gets the most, because its parent reports its exit anyway.
 */
function reconnectWaitMs(state: MembershipState, member: MemberState): number {
  const { settings } = state;
  const { reconnectMs, heartbeatTimeoutMs = 0 } = settings;
  if (reconnectMs === undefined || !hasClosedItself(settings, member)) return outageWindowMs(settings);
  if (!settings.hasShardedHead || isUrgent(state)) return reconnectMs;
  const lateMs = Math.min(member.connectionMs - member.lastHeartbeatMs, MAX_LATE_RESET_MS);
  return Math.max(reconnectMs, member.join.slot >= 0 ? heartbeatTimeoutMs : lateMs);
}

function hasClosedItself({ heartbeatTimeoutMs }: MembershipState['settings'], member: MemberState): boolean {
  const silentMs = member.connectionMs - member.lastHeartbeatMs;
  return member.isDisconnected && silentMs < (heartbeatTimeoutMs ?? DEFAULT_TIMEOUTS.heartbeatTimeoutMs);
}

/** Returns whether this worker has current weights to copy. A generation is the process group that is training. */
export function hasCurrentWeights(member: MemberState): boolean {
  return member.hasTrained && !member.isOutdated && (isInGeneration(member) || member.waitingReport?.hasState === true);
}
