// Workers may all reach the coordinator and still not reach each other, as behind a firewall. Both ends of a broken link
// report it, and neither knows whose fault it is. So what the run can spare decides which end is quarantined.
import { type ControlBodies, hostAndPort } from '@circlet/protocol';
import { SHARD_PATIENCE_MS } from '@circlet/protocol/internal';
import { describe } from './describe.ts';
import { end } from './ending.ts';
import { abandon } from './losing.ts';
import { QUARANTINE_MS } from './quarantine.ts';
import {
  andThen,
  type Decision,
  type FailedGroups,
  isInGeneration,
  log,
  type MembershipState,
  type MemberState,
} from './state.ts';

/** A link counts as broken when this many process groups in a row have failed without a step. */
const MIN_FAILURES = 2;
/** The first step needs all workers, so a new job ends when they have tried to connect for this long. */
export const FIRST_CONNECT_MS = 60_000;
const CODE = 'CIRCLET_COLLECTIVE_CONNECT';
const UNREACHABLE = /^error CIRCLET_WORKER_COORDINATOR_UNREACHABLE: (.*?(tcp:\S+).*)/m;
const LOCAL_ENDPOINT = /^(ipc:|tcp:\/\/127\.)/;

/** Abandons at once a group that a member reports as failed, and acts on a link that keeps failing. */
export function onSuspect(
  state: MembershipState,
  reporter: MemberState,
  nowMs: number,
  { generation, rank, reason }: ControlBodies['suspect'],
): Decision {
  const isAboutCurrentGroup = generation === state.generation && isInGeneration(reporter);
  if (!isAboutCurrentGroup || state.phase === 'forming') return { state, effects: [] };
  const peer = state.members.find((other) => isInGeneration(other) && other.rank === rank);
  const diagnosis = peer === undefined ? null : describeBlockedPort(state, reporter, peer, reason);
  const message = diagnosis ?? `${describe(reporter)} reports: ${reason}`;
  const failedGroups = countFailure(state, nowMs);
  const counted = { ...state, failedGroups };
  const isLasting = failedGroups.times >= MIN_FAILURES && nowMs - failedGroups.sinceMs >= patienceMs(state);
  if (!isLasting) return abandon(counted, nowMs, message);
  // No restart opens a port, so that failure gets the exit code that launchers do not retry.
  if (!state.hasTrained)
    return end(state, { kind: 'failed', code: CODE, userError: diagnosis !== null, message }, message);
  if (peer === undefined || peer.id === reporter.id) return abandon(counted, nowMs, message);
  return andThen(quarantineOneEnd(counted, reporter, peer, nowMs, message), (next) => abandon(next, nowMs, message));
}

/** Ends a new job if a worker has exited because it cannot reach the coordinator. Returns null after any other exit. */
export function endIfCoordinatorIsBlocked(state: MembershipState, lastLines: readonly string[] = []): Decision | null {
  const [, message = '', address] = UNREACHABLE.exec(lastLines.join('\n')) ?? [];
  if (state.hasTrained || address === undefined || LOCAL_ENDPOINT.test(address)) return null;
  return end(state, { kind: 'failed', code: CODE, userError: true, message }, message);
}

function countFailure({ failedGroups, phase, sinceMs }: MembershipState, nowMs: number): FailedGroups {
  if (failedGroups !== undefined) return { ...failedGroups, times: failedGroups.times + 1 };
  // A group that was training has most likely lost a worker, of which the coordinator is about to hear.
  return phase === 'preparing' ? { times: 1, sinceMs, spared: [] } : { times: 0, sinceMs: nowMs, spared: [] };
}

/** Returns how long the workers keep trying a link that fails. */
function patienceMs({ hasTrained, stopping, settings, prepared, lastCheckpoint }: MembershipState): number {
  if (!hasTrained) return FIRST_CONNECT_MS;
  if (stopping) return 0;
  const { hasFixedSize, heartbeatTimeoutMs = 0, resumePath } = settings;
  if (!hasFixedSize || prepared?.source === -1) return heartbeatTimeoutMs;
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
  const [near, far] = [endOf(reporter), endOf(peer)];
  const sparedBefore = failedGroups?.spared ?? [];
  // The first reason that holds for only one end decides. Otherwise the end that was not reached goes.
  const reasonsToStay: ((member: MemberState) => boolean)[] = [
    ({ rank }) => phase !== 'preparing' || prepared?.receivers.includes(rank) !== true,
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

/** Names the host, the port and the remedy if a report quotes an endpoint of the peer that could not be reached. */
function describeBlockedPort(
  { prepared }: MembershipState,
  reporter: MemberState,
  peer: MemberState,
  reason: string,
): string | null {
  const words = reason.split(' ');
  const endpoint = prepared?.members[peer.rank]?.endpoints.find((one) => one.includes('://') && words.includes(one));
  if (endpoint === undefined) return null;
  const fault = `${describe(reporter)} cannot connect to ${describe(peer)}`;
  if (LOCAL_ENDPOINT.test(endpoint)) {
    return reporter.join.host === peer.join.host
      ? null
      : `${fault}, which listens on its own host only, because it reached the coordinator through the loopback. Start that worker with --host=ADDRESS`;
  }
  const { host, port } = hostAndPort(endpoint);
  return (
    `${fault} at port ${port} of ${host}. The usual cause is a firewall. Have a range of TCP ports opened between all ` +
    'hosts, in both directions, and name it with --port-range=FIRST-LAST'
  );
}
