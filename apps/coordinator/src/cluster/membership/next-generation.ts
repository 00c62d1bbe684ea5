// Once a run has trained, one order of precedence decides what its next generation is for: a stop or a leaver, then a
// checkpoint or a validation that is owed, and only then a newcomer.
import { awaitsReplacements } from './growing.ts';
import { hasWeights, isCandidate } from './members.ts';
import { arrange, findHolders, hasLargerShards, workerRange } from './sharded-head.ts';
import { type Candidate, hasLeaver, type MembershipState } from './state.ts';

const TOO_FEW = 'too few workers would stay';
const TOO_LITTLE_MEMORY = `${TOO_FEW} to hold the sharded head in their memory`;

/** The workers of a generation. Holders that are not among its ranks are donors, which only give their weights. */
export interface Lineup {
  readonly ranks: readonly Candidate[];
  /** The workers whose weights the generation needs. It is empty if the weights are lost. */
  readonly holders: readonly Candidate[];
}

export type NextGeneration =
  | ({ readonly kind: 'form' } & Lineup)
  /** The run cannot go on without a leaver, so it saves and stops. */
  | ({ readonly kind: 'stop'; readonly reason: string } & Lineup)
  /** Too few workers are there to train. `tooFewForHead` is their number, if they could not hold the sharded head. */
  | { readonly kind: 'wait'; readonly tooFewForHead?: number }
  /** The run is stopping, and has no weights to save. */
  | { readonly kind: 'end' };

/** @param chosen - The workers that could train in the next generation, with the spares among them. */
export function nextGeneration(state: MembershipState, nowMs: number, chosen: readonly Candidate[]): NextGeneration {
  const { min, max } = workerRange(state);
  const { hasShardedHead } = state.settings;
  const usable = state.members.filter(isCandidate).filter(({ quarantinedUntilMs }) => quarantinedUntilMs <= nowMs);
  const owners = hasShardedHead ? findHolders(usable) : usable.filter(hasWeights).sort((a, b) => a.rank - b.rank);
  const stayers = owners.filter(({ isLeaving }) => !isLeaving);
  // Each worker has all weights of a replicated head, so a leaver is needed only if no other has them.
  const holders = hasShardedHead || stayers.length === 0 ? owners : stayers;
  const saving = { ranks: holders.slice(0, max), holders };

  if (state.stopping) return holders.length > 0 ? { kind: 'form', ...saving } : { kind: 'end' };
  if (stayers.length < owners.length && chosen.length < min) return { kind: 'stop', reason: TOO_FEW, ...saving };
  if (stayers.length < holders.length) {
    // A spare may be slow or out of reach, so it takes part only if it is needed, and not after a group has failed to form.
    const withSpares = (state.failedGroups?.times ?? 0) === 0 ? arrange(chosen, holders) : [];
    const ranks = [stayers.slice(0, max), withSpares].find(canHoldHead);
    if (ranks !== undefined) return { kind: 'form', ranks, holders };
    return { kind: 'stop', reason: stayers.length === 0 ? TOO_FEW : TOO_LITTLE_MEMORY, ...saving };
  }
  // After the loss of all ranks, the first replacement would otherwise take the whole sharded head.
  const awaitsMore = hasShardedHead && holders.length === 0 && awaitsReplacements(state, chosen.length, nowMs);
  if (chosen.length < min || awaitsMore) return { kind: 'wait' };
  if (holders.length === 0 && hasLargerShards(state, chosen.length) && !canHoldHead(chosen))
    return { kind: 'wait', tooFewForHead: chosen.length };
  const ranks = holders.length >= min && hasBacklog(state, holders) ? saving.ranks : chosen;
  return { kind: 'form', ranks: hasShardedHead ? arrange(ranks, formerRanks(state, ranks, holders)) : ranks, holders };
}

function canHoldHead(workers: readonly Candidate[]): boolean {
  return (
    workers.length > 0 && workers.every(({ waitingReport }) => (waitingReport.fewestShards ?? 1) <= workers.length)
  );
}

/** Tells whether a checkpoint or a validation is owed. A generation that was drained for newcomers has had its turn. */
function hasBacklog(state: MembershipState, holders: readonly Candidate[]): boolean {
  if (state.phase === 'draining' && !hasLeaver(state)) return false;
  return holders.some(({ waitingReport: { dueStep = 0 } }) => dueStep > (state.savedStep ?? 0));
}

/** Returns the workers that had the shards, with gaps for those that are gone. */
function formerRanks(
  { prepared }: MembershipState,
  workers: readonly Candidate[],
  holders: readonly Candidate[],
): readonly (Candidate | undefined)[] {
  const byRank = new Map(workers.map((one) => [one.rank, one]));
  return holders.length > 0 ? holders : (prepared?.members ?? []).map(({ rank }) => byRank.get(rank));
}
