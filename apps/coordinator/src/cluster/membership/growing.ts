// A run whose head was re-sharded over fewer workers grows again when workers return. Its generation is drained, which
// makes a sharded head save a checkpoint of that step. Once that is written, all workers restore it with new class ranges.
//
// A host may come and go, and each of its losses costs the steps since the last checkpoint. So a run that has just grown
// shrinks again without waiting for a replacement, and each such setback doubles the time that it trains before it retries.
import { backOffMs } from '@circlet/common/internal/waiting';
import { canReshard, fullSize, isShrunk, reshard } from './sharded-head.ts';
import { andThen, type Decision, type Growth, log, type MembershipState, type MemberState } from './state.ts';

/** A loss within this time of a growth is a setback. */
const TRIAL_MS = 600_000;
const MIN_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 1_800_000;
/** The workers of a host should enter together, so those that are ready wait for the others until this long after joining. */
const GATHER_MS = 300_000;
/** The drained workers wait this long for their checkpoint. They then train on as they were. */
const SAVE_MS = 600_000;

/** Returns how long a generation trains before the run tries to grow. */
function pauseMs({ settings: { dwellMs, waitMs }, growth }: MembershipState): number {
  const { setbacks = 0 } = growth ?? {};
  if (setbacks === 0) return dwellMs;
  return Math.max(dwellMs, backOffMs(setbacks - 1, Math.max(MIN_PAUSE_MS, dwellMs, waitMs), MAX_PAUSE_MS));
}

/** Counts the `waiting` workers that a running generation should now be drained for. */
export function numToGrowBy(state: MembershipState, waiting: readonly MemberState[], nowMs: number): number {
  const { settings, members, sinceMs } = state;
  const numMissing = fullSize(settings) - settings.numWorkers;
  if (nowMs - sinceMs < pauseMs(state)) return 0;
  if (waiting.length >= numMissing) return numMissing;
  const areOthersStarting = members.some(({ rank, waitingReport }) => rank < 0 && waitingReport === null);
  return areOthersStarting && waiting.every(({ connectionMs }) => nowMs - connectionMs < GATHER_MS)
    ? 0
    : waiting.length;
}

/** Notes what has become of a checkpoint, if a growth may depend on it. */
export function withCheckpointOutcome(state: MembershipState, checkpoint: Growth['checkpoint']): MembershipState {
  return isShrunk(state.settings) ? { ...state, growth: { setbacks: 0, ...state.growth, checkpoint } } : state;
}

/**
 * Decides how many workers a sharded head has in the next generation, once all have left the last one. Returns null
 * while the checkpoint for a growth is being written.
 */
export function resizeHead(state: MembershipState, candidates: readonly MemberState[], nowMs: number): Decision | null {
  const numCandidates = candidates.length;
  const { settings, phase, stopping, growth, sinceMs } = state;
  const { setbacks = 0, checkpoint, trial } = growth ?? {};
  const isOnTrial = trial !== undefined && nowMs < trial.untilMs;
  if (isOnTrial && numCandidates < settings.numWorkers && numCandidates >= trial.numWorkers) {
    if (!canReshard({ ...state, phase: 'forming' }, numCandidates)) return { state, effects: [] };
    const reason = 'the run has lost a worker soon after it had grown';
    return andThen(reshard(state, numCandidates, reason), (next) => setBack(next, reason));
  }
  if (phase !== 'draining' || !isShrunk(settings) || stopping) return { state, effects: [] };

  const isKnown = checkpoint?.step === state.step;
  const hasAllRanks = candidates.filter(({ rank }) => rank >= 0).length === settings.numWorkers;
  if (!isKnown && hasAllRanks && nowMs - sinceMs < SAVE_MS) return null;
  if (!isKnown || !checkpoint.isSaved) return setBack(state, `the checkpoint of step ${state.step} was not saved`);
  if (numCandidates <= settings.numWorkers) return setBack(state, 'a worker has gone meanwhile');
  const grown = {
    ...state,
    growth: { setbacks, trial: { untilMs: nowMs + TRIAL_MS, numWorkers: settings.numWorkers } },
  };
  return reshard(grown, Math.min(numCandidates, fullSize(settings)), 'workers have returned');
}

function setBack(state: MembershipState, reason: string): Decision {
  const next: MembershipState = { ...state, phase: 'forming', growth: { setbacks: (state.growth?.setbacks ?? 0) + 1 } };
  return { state: next, effects: [log('growth postponed', { seconds: Math.round(pauseMs(next) / 1000), reason })] };
}

/** Shrinks the run after it has waited in vain for replacements. Setbacks are forgotten unless it has only just grown. */
export function shrinkAfterWait(state: MembershipState, numRemaining: number, nowMs: number): Decision {
  const reason = `no replacement came within ${Math.round(state.settings.waitMs / 1000)} s`;
  const shrunk = reshard(state, numRemaining, reason);
  const { trial } = state.growth ?? {};
  if (trial === undefined) return shrunk;
  if (nowMs < trial.untilMs) return andThen(shrunk, (next) => setBack(next, reason));
  return { ...shrunk, state: { ...shrunk.state, growth: undefined } };
}
