// These functions find and replace a member without searching the list.
import type { ControlKind } from '@circlet/protocol';
import type { Candidate, MembershipState, MemberState } from './state.ts';

/** Every worker sends a heartbeat each second, so searching the list for each would take quadratic time. */
const indexCache = new WeakMap<readonly MemberState[], ReadonlyMap<string, number>>();

/** Returns each member's index by its id. */
function indexByIdOf(members: readonly MemberState[]): ReadonlyMap<string, number> {
  const indexById = indexCache.get(members) ?? new Map(members.map(({ id }, at) => [id, at]));
  indexCache.set(members, indexById);
  return indexById;
}

export function memberOf({ members }: MembershipState, id: string): MemberState | undefined {
  return members[indexByIdOf(members).get(id) ?? -1];
}

/** Returns whether a message is a join or comes from a member. No other may reach the ledger or the user. */
export function isFromMemberOrJoin(state: MembershipState, from: string, kind: ControlKind): boolean {
  return kind === 'join' || memberOf(state, from) !== undefined;
}

/** Replaces the member with this id, whose rank must stay the same. The new list reuses the cached index. */
export function withMember(state: MembershipState, member: MemberState): MembershipState {
  const indexById = indexByIdOf(state.members);
  const at = indexById.get(member.id);
  if (at === undefined) return state;
  const members = state.members.with(at, member);
  indexCache.set(members, indexById);
  return { ...state, members };
}

/** Returns the members of `before` that are missing from `after`. */
export function removedMembers(before: MembershipState, after: MembershipState): MemberState[] {
  if (before.members === after.members) return [];
  const indexById = indexByIdOf(after.members);
  // `withMember` passes the same cached map on to its new list, so an identical map means identical ids.
  const hasSameIds = indexById === indexByIdOf(before.members);
  return hasSameIds ? [] : before.members.filter(({ id }) => !indexById.has(id));
}

/** A worker's place in a generation. */
interface RankPlace {
  readonly id: string;
  readonly rank: number;
  readonly host: string;
}

/** The cache key is the index from `indexByIdOf`, because every heartbeat replaces the list but keeps its index. */
const ranksCache = new WeakMap<object, readonly RankPlace[]>();

/** Lists the members that have a rank. It returns the same array for as long as only `withMember` changes them. */
export function ranksOf({ members }: MembershipState): readonly RankPlace[] {
  const indexById = indexByIdOf(members);
  const ranks =
    ranksCache.get(indexById) ??
    members.filter(({ rank }) => rank >= 0).map(({ id, rank, join: { host } }) => ({ id, rank, host }));
  ranksCache.set(indexById, ranks);
  return ranks;
}

export function withoutMember(state: MembershipState, id: string): MembershipState {
  return { ...state, members: state.members.filter((member) => member.id !== id) };
}

export function isCandidate(member: MemberState): member is Candidate {
  return member.waitingReport !== null && member.finished === null;
}

/** Tells whether a worker waits for the next generation, and has reported that it has weights. */
export function hasWeights({ waitingReport }: MemberState): boolean {
  return waitingReport?.hasState === true;
}

/** Tells whether a worker has the weights of the step and the batch that another has reported. */
export function hasWeightsOf({ waitingReport: own }: Candidate, other?: Candidate['waitingReport']): boolean {
  return own.hasState && own.step === other?.step && own.batches === other.batches;
}
