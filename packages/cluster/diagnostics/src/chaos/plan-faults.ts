import type { Entry, Fault, FaultKind, Schedule } from './schedule.ts';

/** One fault that `circlet chaos` will inject into a training run. Its `victim` is the index of the worker it hits. */
export interface PlannedFault {
  /** The fault is injected once this many steps have been applied. */
  readonly step: number;
  readonly fault: Fault & { readonly victim?: number };
  /** Whether it waits until the run has recovered from the previous fault and all workers train again. */
  readonly waitsForAll: boolean;
  /** A random number for the fault's remaining choice, such as the bit to flip or the link to drop. */
  readonly draw: number;
}

/** A random stop is long enough for the other ranks to notice it, and short enough that the worker is not replaced. */
const STOP_MS = { min: 1_000, max: 5_000 };
const SLOW_MS = { min: 500, max: 3_000 };
const FULL_DISK_MS = { min: 500, max: 3_000 };

/** Expands a schedule into single faults, sorted by step. The same seed gives the same plan. */
export function planFaults(
  schedule: Schedule,
  { seed, steps, workers }: { readonly seed: number; readonly steps: number; readonly workers: number },
): PlannedFault[] {
  const random = seededRandom(seed);
  const chooseVictim = (fault: Fault): PlannedFault['fault'] =>
    'victim' in fault && fault.victim === 'any'
      ? { ...fault, victim: random.below(workers) }
      : (fault as PlannedFault['fault']);
  const planned = schedule.flatMap((entry): PlannedFault[] => {
    const waitsForAll = entry.when !== 'at';
    return stepsOf(entry, steps, random).map((step) => ({
      step,
      fault: chooseVictim(entry.when === 'random' ? drawFault(random.pick(entry.kinds), random) : entry.fault),
      waitsForAll,
      draw: random.below(2 ** 31),
    }));
  });
  return planned.toSorted((a, b) => a.step - b.step);
}

/** Returns the steps of an entry. Random faults are stratified, so that each falls into its own part of the run. */
function stepsOf(entry: Entry, steps: number, random: Random): number[] {
  if (entry.when === 'at') return [entry.step];
  if (entry.when === 'every') {
    const count = Math.ceil((steps - entry.from) / entry.steps);
    return Array.from({ length: count }, (_, index) => entry.from + index * entry.steps);
  }
  const span = Math.max(1, (entry.to - entry.from) / entry.count);
  return Array.from({ length: entry.count }, (_, index) =>
    Math.min(entry.to - 1, Math.floor(entry.from + index * span) + random.below(Math.ceil(span))),
  );
}

function drawFault(kind: FaultKind, random: Random): Fault {
  const between = ({ min, max }: { min: number; max: number }): number => min + 100 * random.below((max - min) / 100);
  const victim = 'any';
  switch (kind) {
    case 'stop':
      return { kind, victim, forMs: between(STOP_MS) };
    case 'slow':
      // The slowed worker runs for a share of 10 to 50% of the time.
      return { kind, victim, share: 0.1 + 0.1 * random.below(5), forMs: between(SLOW_MS) };
    case 'fill':
      return { kind, forMs: between(FULL_DISK_MS) };
    default:
      return { kind, victim };
  }
}

/** A seeded random number generator for fault plans. */
interface Random {
  /** Returns an integer from 0 to `end` − 1. */
  below(end: number): number;
  pick<T>(choices: readonly T[]): T;
}

/** Creates a Mulberry32 generator, whose 32 bits of state suffice for a few thousand draws. */
function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  const next = (): number => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
  const below = (end: number): number => Math.floor(next() * end);
  return { below, pick: (choices) => choices[below(choices.length)] as (typeof choices)[number] };
}
