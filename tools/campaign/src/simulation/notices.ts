// A signal is followed by a kill. Each deadline here is the shortest that the manual promises to meet, so a run that
// suffers no other fault may lose no step.
import { hasCommitted, isInGeneration, type MembershipState } from '@circlet/coordinator/simulation';
import { REBUILD_MS } from './built-worker.ts';
import type { CheckpointWatch, WatchedCluster } from './checkpoint-invariants.ts';
import type { Replica } from './history.ts';
import { checkpointMs } from './liveness.ts';
import type { SimulatedWorker } from './worker.ts';

export interface Notices {
  /** Asks a worker to leave, and kills it at its deadline. */
  reclaim(worker: SimulatedWorker): void;
  decided(before: MembershipState, after: MembershipState): void;
  applied(replica: Replica): void;
}

interface NoticeDependencies extends WatchedCluster {
  readonly checkpoints: CheckpointWatch;
  /** Records a death that may cost steps. */
  readonly harm: () => void;
  readonly tally: { reclaimed: number };
}

interface Leaver {
  readonly worker: SimulatedWorker;
  readonly askedMs: number;
  /** The first generation needs all workers, so one that is asked before it has begun gets no promise. */
  readonly isEarly: boolean;
  /** The time in which its link sends the largest shard that it has had since. */
  transferMs: number;
  /** The last time at which it was seen in a generation. */
  neededMs: number;
}

const MARGIN_MS = 5_000;
const LOOK_MS = 250;

export function watchNotices(dependencies: NoticeDependencies): Notices {
  const { clock, settings, state, workers, checkpoints, tally, isHarmed, harm, fail } = dependencies;
  const leavers: Leaver[] = [];
  /** A step takes up to 1.2 times its usual time. */
  const baseMs = 1.2 * settings.computeMs + MARGIN_MS;
  let trainedStep = 0;

  const savedStep = (): number => checkpoints.newest?.step ?? 0;
  const isNeeded = ({ connection }: SimulatedWorker): boolean =>
    state().members.some((member) => member.id === connection && isInGeneration(member));
  const kill = ({ process }: SimulatedWorker): void => process.end('was killed at the end of its notice', true);

  /** Leavers have equal precedence, so one may wait for the hand-over of another that leaves at the same time. */
  const handOversSince = (sinceMs: number): number =>
    leavers
      .filter(({ neededMs }) => neededMs + 2 * LOOK_MS >= sinceMs)
      .reduce((sum, { transferMs }, index) => sum + transferMs + (index > 0 ? 2 * REBUILD_MS : 0), 0);

  function watchLeaver(leaver: Leaver): void {
    const { worker, askedMs } = leaver;
    const { head } = worker.trainer;
    if (!worker.process.isAlive) return;
    if (isNeeded(worker)) {
      leaver.neededMs = clock.nowMs;
      leaver.transferMs = Math.max(leaver.transferMs, head === undefined ? 0 : settings.headMs / head.place.size);
    }
    // A stop has its own deadline.
    if (state().stopping || clock.nowMs < askedMs + baseMs + handOversSince(askedMs))
      return void clock.after(LOOK_MS, () => watchLeaver(leaver));
    if (leaver.isEarly && isNeeded(worker)) harm();
    if (isNeeded(worker) && trainedStep > savedStep() && !isHarmed())
      fail('notice', `process ${worker.process.pid} is still in a generation at the end of its notice`);
    tally.reclaimed++;
    kill(worker);
  }

  function watchStop(): void {
    const askedMs = clock.nowMs;
    const run = state().settings.runDirectory;
    const at = (noticeMs: number, act: () => void): void => {
      if (state().settings.runDirectory !== run || state().phase === 'ended') return;
      if (clock.nowMs >= askedMs + baseMs + handOversSince(askedMs) + noticeMs) act();
      else clock.after(LOOK_MS, () => at(noticeMs, act));
    };
    const wholeMs = checkpointMs(settings);
    at(1.5 * wholeMs, () => {
      if (checkpoints.savedMs < askedMs && trainedStep > savedStep() && !isHarmed())
        fail('notice', 'a stop has saved nothing in the time of one checkpoint and a half');
    });
    // The stop's own checkpoint may follow one that is finished first, which has at least half of its rows.
    const rowsMs = settings.isSharded === true ? wholeMs - settings.disk.flushMs : 0;
    at(2 * wholeMs - rowsMs / 2, () => workers().forEach(kill));
  }

  return {
    reclaim(worker) {
      if (worker.isLeaving) return;
      const leaver = { worker, askedMs: clock.nowMs, isEarly: !state().hasTrained, transferMs: 0, neededMs: -Infinity };
      leavers.push(leaver);
      worker.leave();
      watchLeaver(leaver);
    },
    applied: ({ step }) => void (trainedStep = step),
    decided(before, after) {
      if (after.stopping && !before.stopping) watchStop();
      const hasEnded = after.phase === 'ended' && before.phase !== 'ended';
      if (!hasEnded && !hasCommitted(before, after)) return;
      const keptStep = hasEnded ? savedStep() : after.step;
      if (keptStep < trainedStep && !isHarmed())
        fail('notice', `the run had trained ${trainedStep} steps, and has returned to step ${keptStep}`);
      trainedStep = keptStep;
    },
  };
}
