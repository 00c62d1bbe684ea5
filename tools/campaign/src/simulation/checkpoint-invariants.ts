import { hasCommitted, type MembershipState } from '@circlet/coordinator/simulation';
import type { ControlBodies } from '@circlet/protocol';
import type { Clock } from './clock.ts';
import type { DiskObserver, Draft } from './disk.ts';
import { BACKBONE, HEAD_TENSORS, isEqual, NUM_CLASSES, rowsOf } from './head.ts';
import type { History } from './history.ts';
import type { ClusterSettings } from './schedule.ts';
import type { SimulatedWorker } from './worker.ts';

/** Checks what the checkpoints hold, when they are taken, and that those which give way are made up for. */
export interface CheckpointWatch extends DiskObserver {
  /** The latest checkpoint that was begun, and the latest that was saved. */
  readonly draft: Draft | null;
  readonly newest: Draft | null;
  /** When the newest checkpoint was saved. */
  readonly savedMs: number;
  decided(before: MembershipState, after: MembershipState): void;
  applied(): void;
  noted(note: ControlBodies['note']): void;
}

export interface WatchedCluster {
  readonly clock: Clock;
  readonly settings: ClusterSettings;
  readonly state: () => MembershipState;
  readonly workers: () => readonly SimulatedWorker[];
  /** Tells whether a worker has died without a notice, or a connection has broken. */
  readonly isHarmed: () => boolean;
  readonly fail: (invariant: string, text: string) => void;
}

/** A step reads the clock before it ends, so this many may be applied while a checkpoint is overdue. */
const MAX_OVERDUE_STEPS = 2;

export function watchCheckpoints(cluster: WatchedCluster & { readonly history: History }): CheckpointWatch {
  const { clock, settings, state, workers, history, isHarmed, fail } = cluster;
  let draft: Draft | null = null;
  let lateDraft: Draft | null = null;
  let newest: Draft | null = null;
  let savedMs = -Infinity;
  /** When the current run had the weights of its newest checkpoint, or its first ones. */
  let unsavedSinceMs = 0;
  let numOverdueSteps = 0;
  const permanentSteps = new Set<number>();

  const isWriting = (): boolean =>
    draft?.writer.isAlive === true && (draft.stage === 'fetching' || draft.stage === 'whole');
  /** A writer that the coordinator has lost cannot expect to finish. */
  const mustFinish = ({ stage, writer }: Draft, { members }: MembershipState): boolean =>
    stage === 'whole' && writer.isAlive && members.some(({ join }) => join.pid === writer.pid);

  /** No newcomer enters before a checkpoint that has given way, unless the run needs it. */
  const checkNewcomers = ({ prepared, generation }: MembershipState): void => {
    const { holders = [], members: ranks = [], donors = [] } = prepared ?? {};
    const isOwed = draft !== null && draft.stage !== 'whole' && draft.step > (newest?.step ?? -1);
    const hasEnough = holders.length >= settings.minWorkers && donors.length === 0;
    if (isOwed && hasEnough && ranks.length > holders.length)
      fail('precedence', `generation ${generation} admits a newcomer before the checkpoint of step ${draft?.step}`);
  };

  return {
    get draft() {
      return draft;
    },
    get newest() {
      return newest;
    },
    get savedMs() {
      return savedMs;
    },
    began: (next) => void (draft = next),
    lost(lost) {
      // A stop's checkpoint replaces that of a former rank 0.
      const { stopping, phase, members } = state();
      const isReplaced = stopping && members.some(({ rank, join }) => rank === 0 && join.pid !== lost.writer.pid);
      if (mustFinish(lost, state()) && phase !== 'ended' && !isReplaced)
        fail('finished checkpoint', `the checkpoint of step ${lost.step} had all its rows, and was given up`);
    },
    saved(saved, { tensors, state: { step } }) {
      const replica = history.at(tensors.get(BACKBONE)?.[0] ?? -1);
      const hasItsRows = (name: string): boolean =>
        isEqual(tensors.get(name) ?? new Float32Array(), rowsOf(replica, name, 0, NUM_CLASSES));
      if (replica.step !== step || (settings.isSharded === true && !HEAD_TENSORS.every(hasItsRows)))
        fail("one step's rows", `the checkpoint of step ${step} holds weights of another step`);
      const countPermanent = (upTo: number): number => Math.floor(upTo / (settings.keepEvery || Infinity));
      if (countPermanent(step) > countPermanent(newest?.step ?? 0)) permanentSteps.add(step);
      newest = saved;
      savedMs = clock.nowMs;
      unsavedSinceMs = saved.beganMs;
    },
    pruned({ state: { step } }) {
      if (permanentSteps.has(step) && !isHarmed())
        fail('owed checkpoint', `the checkpoint of step ${step} was to be permanent, and was removed`);
    },
    noted({ level, text }) {
      if (level === 'warn' && text.includes('best validation') && !isHarmed()) fail('owed checkpoint', text);
    },
    decided(before, after) {
      if (hasCommitted(before, after) && after.prepared?.source === -1) {
        unsavedSinceMs = clock.nowMs;
        draft = null;
      }
      if (after.prepared !== before.prepared && settings.isSharded === true && !isHarmed()) checkNewcomers(after);
      const hasEnded = before.phase !== 'ended' && after.phase === 'ended';
      const isOwnFault = workers().some(({ soundness }) => soundness !== 'sound');
      // Rows that were on their way when the group failed may arrive after their writer has reported that it lacks them.
      const writer = after.members.find(({ join }) => join.pid === draft?.writer.pid);
      if (draft?.stage === 'fetching' && writer?.waitingReport != null) lateDraft = draft;
      if (hasEnded && !isOwnFault && draft !== null && draft !== lateDraft && mustFinish(draft, after))
        fail('finished checkpoint', `the run has ended before the checkpoint of step ${draft.step}`);
    },
    applied() {
      const isOverdue = clock.nowMs - unsavedSinceMs > (settings.checkpointEveryMs || Infinity);
      numOverdueSteps = isOverdue && !isWriting() ? numOverdueSteps + 1 : 0;
      if (numOverdueSteps > MAX_OVERDUE_STEPS && !isHarmed())
        fail('checkpoint interval', `no checkpoint has begun ${clock.nowMs - unsavedSinceMs} ms after the saved step`);
    },
  };
}
