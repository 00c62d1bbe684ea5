import { percent } from '@circlet/common/internal/rounded';
import type { Reporter } from '../../output/reporter.ts';
import {
  addStepTimes,
  ifMeasured,
  listParts,
  NO_STEP_TIME,
  secondsOf,
  type StepTime,
  stepTimeLine,
} from '../../run-folder/step-time.ts';
import { RECENT_SECONDS } from '../../output/rate-meter.ts';
import type { RunDirectory } from '../../run-folder/run-directory.ts';
import type { TimingReport } from '../stragglers/rank-timings.ts';
import type { Member } from '../stragglers/watch.ts';
import { type HostFacts, INPUT_REMEDY, type NetworkChoice, networkNote, networkRemedy } from './remedies.ts';
import { stepSplitter } from './split-steps.ts';

/** Keeps the one account of where the steps' time goes, and tells the user about large waits. */
export interface StepTimeWatch {
  /** Adds the step timings of the worker `from`, which is one of the `members` of a numbered process group. */
  pace(group: { generation: number; members: readonly Member[] }, from: string, report: TimingReport): void;
  /** The steps of about the last minute, or null before any. */
  readonly recent: StepTime | null;
}

export interface StepTimeDependencies extends NetworkChoice {
  readonly reporter: Pick<Reporter, 'note' | 'warn'>;
  readonly log: RunDirectory['log'];
  /** Receives each step once, for the metrics and the run's history. */
  readonly onSteps: (time: StepTime) => void;
}

/** Steps are judged in rounds of at least this length. A wait must be large in two in a row, so one stall draws no warning. */
const ROUND = { steps: 3, seconds: 5 };
/** A wait is large from this share of the steps' time. The alert `CircletNetworkTooSlow` has the same threshold. */
const LARGE_SHARE = 0.25;

export function watchStepTime(dependencies: StepTimeDependencies): StepTimeWatch {
  const { reporter, log, onSteps } = dependencies;
  let generation = -1;
  let split = stepSplitter(0);
  let interfaces: (readonly string[])[] = [];
  const rounds: StepTime[] = [];
  let openRound = NO_STEP_TIME;
  const said = new Set<string>();

  const sayOnce = (topic: string, level: 'note' | 'warn', text: () => string | null): void => {
    if (said.has(topic)) return;
    const line = text();
    if (line === null) return;
    said.add(topic);
    log('note', { level: level === 'warn' ? 'warn' : 'info', text: line });
    reporter[level](line);
  };
  const hostsOf = (members: readonly Member[]): HostFacts[] => {
    const byRank = members.toSorted((a, b) => a.rank - b.rank);
    const hosts = byRank.map(({ rank, host }) => ({ name: host, interfaces: interfaces[rank] ?? [] }));
    return [...new Map(hosts.map((host) => [`${host.name} ${host.interfaces[0]}`, host])).values()];
  };
  const judge = (lastTwo: readonly StepTime[], members: readonly Member[]): void => {
    const both = lastTwo.reduce(addStepTimes);
    sayOnce('account', 'note', () => stepTimeLine(both));
    for (const { part, words, percentage } of listParts(both)) {
      // The straggler detector names a slower worker, with its remedy.
      if (part !== 'images' && part !== 'network') continue;
      if (lastTwo.some((round) => round[part] < LARGE_SHARE * secondsOf(round))) continue;
      const remedy = (): string => (part === 'images' ? INPUT_REMEDY : networkRemedy(hostsOf(members), dependencies));
      sayOnce(part, 'warn', () => `The workers spend ${percent(percentage / 100)} of each step ${words}. ${remedy()}`);
    }
  };

  return {
    pace({ generation: current, members }, from, report) {
      const member = members.find(({ id }) => id === from);
      if (member === undefined) return;
      if (current !== generation) [generation, split, interfaces] = [current, stepSplitter(members.length), []];
      interfaces[member.rank] = report.interfaces ?? [];
      const steps = split(report);
      if (steps.length === 0) return;
      sayOnce('interfaces', 'note', () => networkNote(hostsOf(members), dependencies));
      onSteps(steps.reduce(addStepTimes));
      for (const step of steps) {
        openRound = addStepTimes(openRound, step);
        if (openRound.steps < ROUND.steps || secondsOf(openRound) < ROUND.seconds) continue;
        rounds.push(openRound);
        openRound = NO_STEP_TIME;
        if (rounds.length >= 2) judge(rounds.slice(-2), members);
        while (secondsOf(rounds.slice(1).reduce(addStepTimes, NO_STEP_TIME)) >= RECENT_SECONDS) rounds.shift();
      }
    },
    get recent() {
      return ifMeasured(rounds.reduce(addStepTimes, openRound));
    },
  };
}
