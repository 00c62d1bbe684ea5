// Workers may all reach the coordinator and still not reach each other, as behind a firewall. Both ends of a broken link
// report it, and neither knows whose fault it is. So what the run can spare decides which end is quarantined.
import { FIREWALL_ADVICE, isLocalEndpoint, NAT_ADVICE } from '@circlet/common/internal';
import type { ControlBodies } from '@circlet/protocol';
import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import { describe, withNetworkTest } from './describe.ts';
import { fail } from './ending.ts';
import { abandon } from './losing.ts';
import { QUARANTINE_MS } from './quarantine.ts';
import {
  andThen,
  type Decision,
  type FailedGroups,
  isInGeneration,
  isTraining,
  isUrgent,
  log,
  type MembershipState,
  type MemberState,
} from './state.ts';
import { joinTimeoutMs } from './timeouts.ts';

/** A link counts as broken when this many process groups in a row have failed without a step. */
const MIN_FAILURES = 2;
const CODE = 'CIRCLET_COLLECTIVE_CONNECT';

/** Abandons at once a group that a member reports as failed, and acts on a link that keeps failing. */
export function onSuspect(
  state: MembershipState,
  reporter: MemberState,
  nowMs: number,
  { generation, rank, reason }: ControlBodies['suspect'],
): Decision {
  const isAboutCurrentGroup = generation === state.generation && isInGeneration(reporter);
  if (!isAboutCurrentGroup || state.phase === 'forming') return { state, effects: [] };
  // A rank may give up a slow step for a leaver or a stop. Its peers see a failure, and may report that first.
  const isPlanned = isTraining(state) && state.prepared?.purpose !== 'save' && isUrgent(state);
  if (isPlanned) return abandon(state, nowMs, state.cause, isPlanned);
  const peer = state.members.find((other) => isInGeneration(other) && other.rank === rank);
  const failedGroups = countFailure(state, nowMs);
  const counted = { ...state, failedGroups };
  const isLasting =
    failedGroups.times >= MIN_FAILURES && nowMs - failedGroups.sinceMs >= patienceMs(state, [reporter, peer]);
  const report = `${describe(reporter)} reports: ${reason}`;
  // A group that fails while it trains has most likely lost a worker, which is no reason to blame the network.
  const message = state.phase === 'preparing' ? withAdvice(report, state, reporter, peer) : report;
  if (!isLasting) return abandon(counted, nowMs, message);
  // Under `serve`, another worker may join in place of one that cannot be reached.
  if (!state.hasTrained && state.settings.restartsWorkers) return fail(state, { code: CODE, message });
  if (peer === undefined || peer.id === reporter.id) return abandon(counted, nowMs, message);
  return andThen(quarantineOneEnd(counted, reporter, peer, nowMs, message), (next) => abandon(next, nowMs, message));
}

function countFailure({ failedGroups, phase, sinceMs }: MembershipState, nowMs: number): FailedGroups {
  if (failedGroups !== undefined) return { ...failedGroups, times: failedGroups.times + 1 };
  // A group that was training has most likely lost a worker, of which the coordinator is about to hear.
  return phase === 'preparing' ? { times: 1, sinceMs, spared: [] } : { times: 0, sinceMs: nowMs, spared: [] };
}

/** Returns how long the workers keep trying a link that fails. */
function patienceMs(
  { hasTrained, stopping, settings, prepared, lastCheckpoint }: MembershipState,
  ends: readonly (MemberState | undefined)[],
): number {
  // The first step needs all workers, so the job fails after this time.
  if (!hasTrained) return joinTimeoutMs(settings);
  if (stopping) return 0;
  const { hasShardedHead, heartbeatTimeoutMs = 0, resumePath } = settings;
  // A newcomer has no shard to lose, and a leaver cannot wait.
  const canWait = (end?: MemberState): boolean =>
    end === undefined || (!end.isLeaving && prepared?.holders?.includes(end.rank) === true);
  if (!hasShardedHead || prepared?.purpose === 'start' || !ends.every(canWait)) return heartbeatTimeoutMs;
  // Each end has a shard of the head. Without a checkpoint that is the only copy, so the run only raises its alert.
  return lastCheckpoint === null && resumePath === '' ? Infinity : Math.max(SHARD_PATIENCE_MS, heartbeatTimeoutMs);
}

/** Quarantines the end of a link that the run needs less. A link between two hosts stands for all their workers. */
function quarantineOneEnd(
  state: MembershipState,
  reporter: MemberState,
  peer: MemberState,
  nowMs: number,
  reason: string,
): Decision {
  const { prepared, phase, failedGroups } = state;
  const endOf = (member: MemberState): MemberState[] =>
    reporter.join.host === peer.join.host
      ? [member]
      : state.members.filter((other) => isInGeneration(other) && other.join.host === member.join.host);
  const near = endOf(reporter);
  const far = endOf(peer);
  const sparedBefore = failedGroups?.spared ?? [];
  // The first reason that holds for only one end decides. Otherwise the end that was not reached goes.
  const reasonsToStay: ((member: MemberState) => boolean)[] = [
    ({ rank }) => phase !== 'preparing' || prepared?.receivers.includes(rank) !== true,
    ({ isLeaving }) => !isLeaving || !state.settings.hasShardedHead,
    ({ hasTrained, quarantinedUntilMs }) => hasTrained && quarantinedUntilMs === 0,
    // An end that fails again with another partner is the likelier cause.
    ({ id }) => !sparedBefore.includes(id),
  ];
  const deciding = reasonsToStay.find((holds) => near.some(holds) !== far.some(holds));
  const [kept, banned] = deciding !== undefined && far.some(deciding) ? [far, near] : [near, far];
  const members = state.members.map((member) =>
    banned.some(({ id }) => id === member.id) ? { ...member, quarantinedUntilMs: nowMs + QUARANTINE_MS } : member,
  );
  const spared = [...new Set([...sparedBefore, ...kept.map(({ id }) => id)])];
  return {
    state: {
      ...state,
      members,
      failedGroups: { times: 0, sinceMs: nowMs, spared },
      lastFailure: { code: CODE, message: reason },
    },
    effects: banned.map((member) =>
      log('set aside', { place: describe(member), seconds: QUARANTINE_MS / 1000, reason }),
    ),
  };
}

/** Adds the likely cause to the report of a worker that cannot connect to one on another host. */
function withAdvice(report: string, state: MembershipState, reporter: MemberState, peer?: MemberState): string {
  if (peer === undefined || peer.join.host === reporter.join.host) return withNetworkTest(report, state);
  const hidden = [peer, reporter].find(({ join }) => join.isBehindNat === true);
  const nat = hidden === undefined ? '' : `${hidden.join.host} (${hidden.join.address}) is behind NAT. ${NAT_ADVICE}. `;
  const [endpoint = ''] = state.prepared?.members[peer.rank]?.endpoints ?? [];
  return isLocalEndpoint(endpoint)
    ? `${report}. The other end is ${describe(peer)}, which listens on its own host only, because it reached the coordinator through the loopback. Start that worker with --host=ADDRESS`
    : withNetworkTest(`${report}. The other end is ${describe(peer)}. ${nat}${FIREWALL_ADVICE}`, state);
}
