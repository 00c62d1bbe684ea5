import {
  type LiveState,
  MAX_SCORE_ROWS,
  type RunFacts,
  type RunStatus,
  SCORE_COLUMNS,
  thinnedSeries,
  type WorkerFacts,
} from '@circlet/dashboard';
import type { ControlBodies, ControlMessage } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { ObservedRun } from '../failover/durable-state.ts';
import {
  agreedPlan,
  hasCommitted,
  isInGeneration,
  type MembershipState,
  type MemberState,
  type Outcome,
} from '../membership/state.ts';
import { rateMeter } from '../output/reporter.ts';
import { stepRate } from '../output/step-rate.ts';
import { decisionBoundary } from './boundary.ts';
import { type EarlierRun, withSteps } from './earlier-run.ts';
import { ringWatch } from './edges.ts';
import { liveFeed, type LiveFeed } from './feed.ts';
import { milestones } from './milestones.ts';
import { NO_PICTURES, type PagePictures } from './pictures-format.ts';
import { stepTimelines } from './step-timelines.ts';
import { workerList } from './worker-list.ts';

/** What the live page shows of a run; decides nothing. */
export interface LiveRun extends Disposable {
  readonly feed: LiveFeed;
  /** What a member has said. */
  message(from: string, message: ControlMessage): void;
  changed(before: MembershipState, after: MembershipState): void;
  /** Who takes part, by rank; whoever was lost a moment ago is among them. */
  workers(): readonly WorkerFacts[];
  /** A milestone, as in events.jsonl. */
  event(event: string, fields: Readonly<Record<string, unknown>>): void;
  tick(): void;
  ended(outcome: Outcome): void;
  /** What whoever goes on with the run would else not have to show. */
  readonly pictures: PagePictures;
}

export interface LiveRunOptions {
  readonly recipe: Recipe;
  readonly folder: string;
  readonly metrics: string;
  readonly tokenFile: string;
  readonly state: () => MembershipState;
  readonly nowMs: () => number;
  /** Asks a worker to tell what it does in a step. */
  readonly wantTimeline: (id: string, step: number) => void;
  /** Whether workers send the timeline of every step anyway. */
  readonly isTraced: boolean;
  /** Null: the run begins. */
  readonly earlier: EarlierRun | null;
}

/** Often enough to look live; a page that shows more often costs more than anybody sees. */
const TELL_MS = 250;

/** Weight of the newest step in images a second: those of the last five count. */
const NEWEST_STEP = 0.3;

export function liveRun(options: LiveRunOptions): LiveRun {
  const { recipe, folder, metrics, tokenFile, state, nowMs, earlier } = options;
  const boundary = decisionBoundary(recipe.losses);
  const workers = workerList(nowMs);
  const ring = ringWatch();
  const scores = thinnedSeries(SCORE_COLUMNS, MAX_SCORE_ROWS, earlier?.curves?.validations);
  const timelines = stepTimelines({
    ...options,
    isWatched: () => feed.numReaders > 0,
    onStep: () => feed.touch('timeline'),
  });
  const rateOf = rateMeter();
  const past = milestones();
  let run: RunFacts | null = null;
  let imagesPerSecond = NaN;
  let remainingSeconds = 0;
  let epoch = 0;
  let rawPixels: number | null = null;
  let { retrievals } = earlier?.pictures ?? NO_PICTURES;
  let ending: Pick<RunStatus, 'phase' | 'text'> | null = null;

  const status = (): RunStatus => {
    const { phase, generation, stopping, step, members, settings, tooFewSinceMs } = state();
    const here = members.length;
    const waits =
      tooFewSinceMs !== null || (phase === 'forming' && here < settings.numWorkers)
        ? `${here} of ${settings.numWorkers} workers are here`
        : '';
    return {
      phase: ending?.phase ?? PHASES[phase],
      text: ending?.text ?? waits,
      generation,
      stopping,
      steps: step,
      epoch,
      remainingSeconds,
      lastCheckpointStep: past.lastCheckpointStep,
    };
  };
  const generation = (): readonly MemberState[] => state().members.filter(isInGeneration);
  const worldSize = (): number => generation().length;
  const shown: LiveState = {
    get run() {
      return run;
    },
    get status() {
      return status();
    },
    boundary,
    get workers() {
      return workers.list(state());
    },
    get edges() {
      return ring.edges(worldSize());
    },
    get markers() {
      return past.markers;
    },
    get scores() {
      return scores.data();
    },
    get rawPixels() {
      return rawPixels;
    },
    get timeline() {
      return timelines.latest;
    },
    get gallery() {
      if (retrievals === null) return null;
      const { step, tile, queries } = retrievals;
      const columns = 1 + Math.max(0, ...queries.map(({ neighbours }) => neighbours.length));
      return { step, sheet: `/gallery.jpg?step=${step}`, tile, columns, queries };
    },
  };
  const feed = liveFeed({
    ...{ state: shown, steps: earlier?.curves?.steps ?? null },
    densities: (earlier?.pictures ?? NO_PICTURES).densities,
    ...{ sinceMs: nowMs(), intervalMs: TELL_MS },
  });

  const begins = (agreed: ControlBodies['ready'], startedAtMs: number): void => {
    const { totalSteps, stepsPerEpoch, firstStep, numParameters, engine } = agreed;
    const facts = { totalSteps, stepsPerEpoch, numParameters, engine, images: recipe.batch.global };
    const { name, description } = recipe;
    run = { name, description: description ?? '', folder, metrics, tokenFile, startedAtMs, firstStep, ...facts };
    epoch = firstStep / stepsPerEpoch;
    feed.touch('run');
  };
  const applied = (progress: ControlBodies['progress'], atMs: number): void => {
    const { step, loss, learningRate, meanPositive, meanNegative } = progress;
    epoch = progress.epoch;
    if (run !== null) ({ remainingSeconds } = rateOf(progress, { ...run, worldSize: worldSize() }, atMs));
    const now = stepRate(progress);
    imagesPerSecond = Number.isNaN(imagesPerSecond) ? now : imagesPerSecond + NEWEST_STEP * (now - imagesPerSecond);
    const row = { learningRate, meanPositive, meanNegative, imagesPerSecond };
    feed.step({ step: step + 1, loss, lossLeast: loss, lossMost: loss, ...row });
    feed.touch('status');
  };
  const evaluated = ({ what, step, scores: values }: ControlBodies['evaluation']): void => {
    const of = (name: string): number => values.find((score) => score.name === name)?.value ?? NaN;
    if (what === 'raw-pixels') rawPixels = of('recallAt1');
    else if (what !== 'pretrained')
      scores.push({ step, recallAt1: of('recallAt1'), recallAt8: of('recallAt8'), mapAtR: of('mapAtR') });
    feed.touch('scores', 'rawPixels');
  };
  const happened = (event: string, fields: Readonly<Record<string, unknown>>, step: number, timeMs: number): void => {
    const words = past.happened(event, fields, step);
    if (words !== null) feed.event({ ...words, timeMs });
    feed.touch('markers', 'status');
  };
  /** A run goes on from a checkpoint of another one, which may have trained on after it. */
  const resumesAt = (step: number): void => {
    scores.backTo(step);
    if (retrievals !== null && retrievals.step > step) retrievals = null;
    feed.touch('scores', 'gallery');
  };
  const goOnFrom = (observed: ObservedRun, events: EarlierRun['events']): void => {
    const { first, shape, last, lastMs, evaluations } = observed;
    if (first !== null && shape !== null) begins(first, shape.startedAtMs);
    if (last !== null) applied(last, lastMs);
    Object.values(evaluations).forEach(evaluated);
    withSteps(events, state().step).forEach(({ event, fields, step, timeMs }) => happened(event, fields, step, timeMs));
  };
  if (earlier !== null && earlier.observed !== null) goOnFrom(earlier.observed, earlier.events);
  return {
    workers: () => workers.list(state()),
    feed,
    get pictures() {
      return { densities: feed.densities, retrievals };
    },
    message(from, { kind, body }) {
      const { rank = -1 } = state().members.find(({ id }) => id === from) ?? {};
      switch (kind) {
        case 'progress':
          applied(body, nowMs());
          return timelines.applied(body.step);
        case 'evaluation':
          return evaluated(body);
        case 'heartbeat':
          workers.heard(from, body);
          return feed.touch('workers');
        case 'pace':
          ring.pace(
            generation().map((member) => ({ id: member.id, rank: member.rank, host: member.join.host })),
            rank,
            body,
          );
          return feed.touch('edges');
        case 'whereabouts':
          return ring.whereabouts(worldSize(), rank, body);
        case 'density': {
          const { step, pairs, betweenImages, cells, bins, least } = body;
          const between = betweenImages ? 'images' : 'classes';
          const packed = Buffer.from(cells).toString('base64');
          return feed.density({ step: step + 1, pairs, between, cells: packed, bins, least });
        }
        case 'retrievals':
          retrievals = body;
          return feed.touch('gallery');
        case 'trace':
          return timelines.heard(rank, body);
        default:
          return;
      }
    },
    changed(before, after) {
      workers.changed(before, after);
      if (hasCommitted(before, after)) {
        const agreed = agreedPlan(after);
        if (run === null && agreed !== null) {
          begins(agreed, nowMs());
          resumesAt(agreed.firstStep);
        }
        ring.reset();
      }
      if (before.members !== after.members) feed.touch('workers');
      const isOther = before.phase !== after.phase || before.step !== after.step || before.stopping !== after.stopping;
      if (isOther || before.members.length !== after.members.length) feed.touch('status', 'workers', 'edges');
    },
    event: (event, fields) => happened(event, fields, state().step, nowMs()),
    tick() {
      timelines.tick();
    },
    ended(outcome) {
      const text = outcome.kind === 'failed' ? outcome.message : '';
      ending = { phase: outcome.kind === 'cancelled' ? 'stopped' : outcome.kind, text };
      feed.touch('status', 'workers');
      feed.flush();
    },
    [Symbol.dispose]: () => feed[Symbol.dispose](),
  };
}

const PHASES: Readonly<Record<MembershipState['phase'], RunStatus['phase']>> = {
  forming: 'waiting',
  preparing: 'preparing',
  running: 'training',
  draining: 'draining',
  ended: 'stopped',
};
