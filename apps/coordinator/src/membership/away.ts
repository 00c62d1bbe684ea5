import { isInGeneration, type Loss, type MembershipState, type MemberState } from './state.ts';

/** Connections that are cut at one moment end within this time of each other, because their leases are looked at every 250 ms. */
export const ALL_CUT_MS = 300;

export const CUT_OFF: Loss = {
  code: 'CIRCLET_COORDINATOR_WORKER_LOST',
  how: 'does not answer: its process is stopped or gone, or its link is dead',
  isGone: false,
};

/**
 * Whether a member that is away is lost. It is the one that is cut off when somebody who can go on without it was connected before and
 * still is. Else the coordinator was cut off, or stopped, or is a new one: then all come back, and whoever is first waits for the others.
 */
export function lossOfAway({ members, settings }: MembershipState, member: MemberState, nowMs: number): Loss | null {
  const { silenceMs, buildingSilenceMs, coordinatorWaitMs } = settings;
  const { connectionMs, rank, standing } = member;
  const here = members.filter((other) => !other.isAway && (holdsState(other) || !holdsState(member)));
  const firstMs = Math.min(...here.map((other) => other.connectionMs));
  if (firstMs < connectionMs) return nowMs - connectionMs >= ALL_CUT_MS ? CUT_OFF : null;
  const isAlone = here.length === 0;
  const awayMs = nowMs - (isAlone ? connectionMs : firstMs);
  // For as long as it looks for a coordinator. Whoever builds has no time to.
  const patienceMs = isAlone ? Math.max(silenceMs, coordinatorWaitMs) : silenceMs;
  if (awayMs <= (rank < 0 && standing === null ? buildingSilenceMs : patienceMs)) return null;
  const how = `has not come back within ${(awayMs / 1000).toFixed(0)} s`;
  return { code: 'CIRCLET_COORDINATOR_WORKER_SILENT', how, isGone: false };
}

/** Whether others could go on from its weights. */
export function holdsState(member: MemberState): boolean {
  return member.hasTrained && !member.isOutdated && (isInGeneration(member) || member.standing?.hasState === true);
}
