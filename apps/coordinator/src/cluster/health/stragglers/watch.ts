import { ENTER_RATIO, findStraggler, STAY_RATIO, type Straggler } from './find-straggler.ts';
import { accumulateTimings, emptyTimings, type TimingReport, type RankTimings } from './rank-timings.ts';

/** A straggler that has been reported to the user. */
export interface AnnouncedStraggler {
  readonly straggler: Straggler;
  /** The first step of the round (a window of a few steps over which ranks are compared) that first showed it. */
  readonly firstStep: number;
}

/** The state of the straggler detector. */
export interface DetectorState {
  /** Each worker's timings since the last round, by id. `addTimings` updates it in place. */
  readonly sums: Map<string, RankTimings>;
  /** The list of workers with which `sums` was last compared. */
  readonly members?: readonly Member[];
  readonly announced: AnnouncedStraggler | null;
  /** A straggler that the last rounds have found, but that has not been announced yet. */
  readonly suspect: { readonly straggler: Straggler; readonly rounds: number; readonly firstStep: number } | null;
  /** The number of consecutive rounds that have not found the announced straggler. */
  readonly missed: number;
}

export interface DetectorUpdate {
  readonly state: DetectorState;
  /** The straggler that was just announced or has recovered, or null. `before` is the one announced until now. */
  readonly change:
    | {
        readonly kind: 'began';
        readonly announced: AnnouncedStraggler;
        readonly before: AnnouncedStraggler | null;
        readonly step: number;
      }
    | { readonly kind: 'ended'; readonly before: AnnouncedStraggler; readonly step: number }
    | null;
}

export interface Member {
  readonly id: string;
  readonly rank: number;
  readonly host: string;
}

/** A round is judged when every rank has reported at least this many steps and seconds. */
const ROUND_STEPS = 5;
const ROUND_SECONDS = 3;
/** A straggler is announced after ENTER_ROUNDS rounds in a row, and withdrawn after LEAVE_ROUNDS without it. */
const ENTER_ROUNDS = 3;
const LEAVE_ROUNDS = 4;

export const NO_STRAGGLER: DetectorState = { sums: new Map(), announced: null, suspect: null, missed: 0 };

/**
 * Adds one rank's timing report, and decides whether a straggler has appeared or recovered. Ranks are compared once per
 * round of a few steps. The decision has hysteresis, in both rounds and slowdown, so that a rank near the threshold is
 * not announced repeatedly.
 */
export function addTimings(
  state: DetectorState,
  members: readonly Member[],
  from: string,
  pace: TimingReport,
): DetectorUpdate {
  const member = members.find(({ id }) => id === from);
  if (member === undefined) return { state, change: null };
  const sums = canKeepSums(state, members) ? state.sums : new Map<string, RankTimings>();
  sums.set(from, accumulateTimings(sums.get(from) ?? emptyTimings(member.rank, member.host), pace));
  const incomplete = { state: { ...state, sums, members }, change: null };
  if (sums.size < members.length) return incomplete;
  const round = members.map(({ id }) => sums.get(id) as RankTimings);
  const coversRound = ({ steps, seconds }: RankTimings): boolean => steps >= ROUND_STEPS && seconds >= ROUND_SECONDS;
  return round.every(coversRound) ? judgeRound({ ...state, sums: new Map() }, round) : incomplete;
}

/** Tells whether the current round continues. It starts over when a measured worker has left or changed its rank. */
function canKeepSums({ sums, members: previousMembers }: DetectorState, members: readonly Member[]): boolean {
  // An empty map may be that of the constant NO_STRAGGLER, which must not be mutated.
  if (sums.size === 0) return false;
  if (members === previousMembers) return true;
  // The counts are equal only if every worker in `sums` is still a member with the same rank.
  return members.filter(({ id, rank }) => sums.get(id)?.rank === rank).length === sums.size;
}

/** Judges one round of all ranks' timings. A straggler is announced or cleared only after several rounds in a row. */
function judgeRound(state: DetectorState, round: readonly RankTimings[]): DetectorUpdate {
  const { announced } = state;
  const step = Math.max(...round.map(({ lastStep }) => lastStep));
  // A rank becomes a straggler at a slowdown of ENTER_RATIO, and remains one down to the lower STAY_RATIO.
  const found = findStraggler(round, announced === null ? ENTER_RATIO : STAY_RATIO);
  if (announced !== null && found !== null && isSame(found, announced.straggler)) {
    return { state: { ...state, suspect: null, missed: 0 }, change: null };
  }
  const missed = announced === null ? 0 : state.missed + 1;
  // Another rank that was found with STAY_RATIO must still reach ENTER_RATIO. A link has its own threshold.
  const isSuspect = found !== null && (announced === null || found.cause === 'network' || found.ratio >= ENTER_RATIO);
  if (isSuspect) {
    const { suspect } = state;
    const roundFirstStep = Math.min(...round.map(({ lastStep, steps }) => lastStep + 1 - steps));
    const isSameSuspect = suspect !== null && isSame(suspect.straggler, found);
    const rounds = isSameSuspect ? suspect.rounds + 1 : 1;
    const firstStep = isSameSuspect ? suspect.firstStep : roundFirstStep;
    if (rounds >= ENTER_ROUNDS) {
      const began: AnnouncedStraggler = { straggler: found, firstStep };
      return {
        state: { ...state, announced: began, suspect: null, missed: 0 },
        change: { kind: 'began', announced: began, before: announced, step },
      };
    }
    return { state: { ...state, suspect: { straggler: found, rounds, firstStep }, missed }, change: null };
  }
  if (announced !== null && missed >= LEAVE_ROUNDS) {
    const recovered = { ...state, announced: null, suspect: null, missed: 0 };
    return { state: recovered, change: { kind: 'ended', before: announced, step } };
  }
  return { state: { ...state, suspect: null, missed }, change: null };
}

function isSame(a: Straggler, b: Straggler): boolean {
  return a.who === b.who && a.cause === b.cause;
}
