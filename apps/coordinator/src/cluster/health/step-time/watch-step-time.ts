import { percent } from '@circlet/common/internal/rounded';
import type { ControlMessage } from '@circlet/protocol';
import { RECENT_SECONDS } from '../../output/rate-meter.ts';
import type { Reporter } from '../../output/reporter.ts';
import type { RunDirectory } from '../../run-folder/run-directory.ts';
import {
  addStepTimes,
  combineStepTimes,
  ifMeasured,
  NO_STEP_TIME,
  PART_WORDS,
  secondsOf,
  STEP_PARTS,
  type StepTime,
  stepTimeLine,
} from '../../run-folder/step-time.ts';
import type { TimingReport } from '../stragglers/rank-timings.ts';
import type { Member } from '../stragglers/watch.ts';
import { type Wait, type WaitChange, waitDetector, WAITS } from './large-waits.ts';
import { OpenStep } from './open-step.ts';
import { hostsOf, inputRemedy, type NetworkChoice, networkNote, networkRemedy, saturatedLinks } from './remedies.ts';
import { pausesOf, stepSplitter } from './split-steps.ts';

/** Keeps the one account of where the training's time goes, and tells the user about large waits. */
export interface StepTimeWatch {
  /** Adds the step timings of the worker `from`, which is one of the `members` of a numbered process group. */
  pace(group: { generation: number; members: readonly Member[] }, from: string, report: TimingReport): void;
  /** Takes any message of a worker, to follow the step that is under way. */
  message(message: ControlMessage): void;
  /** The account of about the last minute, or null before any step. */
  readonly recent: StepTime | null;
  /** How long the step that is under way has taken so far, without validations and checkpoints. */
  readonly openSeconds: number;
}

export interface StepTimeDependencies extends NetworkChoice {
  readonly reporter: Pick<Reporter, 'note' | 'warn'>;
  readonly log: RunDirectory['log'];
  /** Receives each step and each pause once, when it has ended. */
  readonly onSteps: (time: StepTime) => void;
  /** Receives the same time, but that of a long pause or wait for images while it passes. */
  readonly onTimePassed: (time: StepTime) => void;
  /** Receives the recent share of the time in which data queued up before the busiest link. */
  readonly onBacklog: (share: number) => void;
  readonly nowMs: () => number;
}

/** Steps are judged in rounds of at least this length. */
const ROUND = { steps: 3, seconds: 5 };
/** One report has too few samples of a link's backlog, so they are averaged over about this time. */
const BACKLOG_SECONDS = 10;

export function watchStepTime(dependencies: StepTimeDependencies): StepTimeWatch {
  const { reporter, log, onSteps, onTimePassed, onBacklog, nowMs } = dependencies;
  const startMs = nowMs();
  let generation = -1;
  let split = stepSplitter(0);
  let lastReports: TimingReport[] = [];
  let backlogByRank: number[] = [];
  let openStep: OpenStep | null = null;
  let openRound = NO_STEP_TIME;
  const rounds: StepTime[] = [];
  /** The time that the workers have reported, and the time that `onTimePassed` has received, which may be ahead of it. */
  let [reported, passed] = [NO_STEP_TIME, NO_STEP_TIME];
  const detectors = WAITS.map((wait) => ({ wait, detect: waitDetector(wait) }));
  const said = new Set<string>();

  const noteOnce = (topic: string, textOf: () => string | null): void => {
    const text = said.has(topic) ? null : textOf();
    if (text === null) return;
    said.add(topic);
    log('note', { level: 'info', text });
    reporter.note(text);
  };
  const announce = (wait: Wait, { isLarge, share }: WaitChange, members: readonly Member[]): void => {
    const spent = `${percent(share)} of each step ${PART_WORDS[wait]}`;
    if (!isLarge) {
      const text = `The workers now spend only ${spent}.`;
      log('wait is over', { wait, text });
      return reporter.note(text);
    }
    const hosts = hostsOf(members, lastReports);
    const remedy =
      wait === 'images'
        ? inputRemedy(hosts)
        : saturatedLinks(members, backlogByRank) + networkRemedy(hosts, dependencies);
    const text = `The workers spend ${spent}. ${remedy}`;
    log('note', { level: 'warn', text });
    reporter.warn(text);
  };
  const addToRound = (time: StepTime, members: readonly Member[]): void => {
    openRound = addStepTimes(openRound, time);
    if (openRound.steps < ROUND.steps || secondsOf(openRound, STEP_PARTS) < ROUND.seconds) return;
    const backlogShare = backlogByRank.reduce((most, share) => Math.max(most, share), 0);
    onBacklog(backlogShare);
    for (const { wait, detect } of detectors) {
      const change = detect(openRound, members.length, backlogShare);
      if (change !== null) announce(wait, change, members);
    }
    rounds.push(openRound);
    openRound = NO_STEP_TIME;
    while (secondsOf(rounds.slice(1).reduce(addStepTimes, NO_STEP_TIME)) >= RECENT_SECONDS) rounds.shift();
  };
  const passTo = (total: StepTime): void => {
    onTimePassed(combineStepTimes(total, passed, (now, before) => Math.max(0, now - before)));
    passed = combineStepTimes(total, passed, Math.max);
  };

  return {
    pace({ generation: current, members }, from, report) {
      const member = members.find(({ id }) => id === from);
      if (member === undefined) return;
      if (current !== generation) {
        [generation, split, lastReports, backlogByRank] = [current, stepSplitter(members.length), [], []];
        // No worker will report the step that the last process group has abandoned.
        reported = passed;
      }
      lastReports[member.rank] = report;
      // The workers of a single host have no link between them.
      if ((report.interfaces?.length ?? 0) > 0) {
        const kept = Math.exp(-report.seconds / BACKLOG_SECONDS);
        backlogByRank[member.rank] = kept * (backlogByRank[member.rank] ?? 0) + (1 - kept) * (report.backlogShare ?? 0);
      }
      // A report without steps has the pauses after the loop's last step, so no step is under way.
      if (report.steps === 0 && member.rank === 0) openStep = null;
      // A checkpoint that began before this coordinator has waited for the take-over.
      const isOutage = 1000 * (report.checkpointSeconds ?? 0) > nowMs() - startMs;
      const pauses = pausesOf(isOutage ? { ...report, checkpointSeconds: 0 } : report);
      // All ranks pause together, and rank 0 has the most to do meanwhile.
      const times = member.rank === 0 ? [pauses, ...split(report)] : split(report);
      if (times.length === 0) return;
      const sum = times.reduce(addStepTimes);
      onSteps(sum);
      reported = addStepTimes(reported, sum);
      passTo(reported);
      if (sum.steps > 0) noteOnce('interfaces', () => networkNote(hostsOf(members, lastReports), dependencies));
      if (reported.steps >= 2 * ROUND.steps && secondsOf(reported) >= 2 * ROUND.seconds)
        noteOnce('account', () => stepTimeLine(reported, 'recent'));
      for (const time of times) addToRound(time, members);
    },
    message({ kind, body }) {
      if (kind === 'progress') openStep = new OpenStep(nowMs());
      // A worker is ready when a new process group has formed. The time that this took belongs to no part.
      if (kind === 'ready') openStep?.skipTo(nowMs());
      if (kind !== 'heartbeat' || openStep?.heard(body.phase, nowMs()) !== true) return;
      passTo(addStepTimes(reported, openStep.time));
    },
    get recent() {
      return ifMeasured([...rounds, openRound].reduce(addStepTimes, openStep?.time ?? NO_STEP_TIME));
    },
    get openSeconds() {
      return openStep?.seconds(nowMs()) ?? 0;
    },
  };
}
