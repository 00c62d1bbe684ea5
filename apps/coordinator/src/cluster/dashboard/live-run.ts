import {
  type Boundary,
  type LiveState,
  MAX_SCORE_ROWS,
  type RunFacts,
  type RunStatus,
  SCORE_COLUMNS,
  thinnedSeries,
  type WorkerFacts,
} from '@circlet/dashboard';
import { type ControlBodies, type ControlMessage, numLeftOut } from '@circlet/protocol';
import type { Recipe } from '@circlet/recipe';
import type { ObservedRun } from '../failover/durable-state.ts';
import { memberOf, ranksOf } from '../membership/members.ts';
import { agreedPlan, hasCommitted, isInGeneration, type MembershipState, type Outcome } from '../membership/state.ts';
import { type Rate, rateMeter, rateNow } from '../output/rate-meter.ts';
import { stepRate } from '../output/step-rate.ts';
import { type StepTime, stepTimeLine } from '../run-folder/step-time.ts';
import { withVerificationRow } from '../telemetry/history/verification-rows.ts';
import { withSteps } from '../run-folder/run-events.ts';
import type { EarlierRun } from './earlier-run.ts';
import { ringWatch } from './edges.ts';
import { liveFeed, type LiveFeed } from './feed.ts';
import { milestones } from './milestones.ts';
import { NO_PLOTS, type DashboardPlots } from './plots-format.ts';
import { stepTimelines } from './step-timelines.ts';
import { workerList } from './worker-list.ts';

/**
 * Builds the dashboard's view of a run from worker messages and membership changes, and publishes it on `feed`.
 * `feed.touch` marks parts of the view as changed, so that they are sent to the browsers. A generation is one process
 * group, which lasts until the membership changes.
 */
export interface LiveRun extends Disposable {
  readonly feed: LiveFeed;
  /** Handles a worker's message. */
  message(from: string, message: ControlMessage): void;
  changed(before: MembershipState, after: MembershipState): void;
  /** Lists the workers by rank, including those that were lost recently. */
  workers(): readonly WorkerFacts[];
  /** Handles an event of events.jsonl. */
  event(event: string, fields: Readonly<Record<string, unknown>>): void;
  tick(): void;
  ended(outcome: Outcome): void;
  /** The plots to save for a resume or failover. */
  readonly plots: DashboardPlots;
}

export interface LiveRunOptions {
  readonly recipe: Recipe;
  readonly folder: string;
  /** The URL of the Prometheus metrics. */
  readonly metrics: string;
  /** The file with the token that unlocks the dashboard's buttons. */
  readonly tokenFile: string;
  readonly state: () => MembershipState;
  readonly nowMs: () => number;
  /** Asks a worker for the trace of one step. */
  readonly wantTimeline: (id: string, step: number) => void;
  /** Whether workers already send the trace of every step. */
  readonly isTraced: boolean;
  /** The data from before a resume or failover, or null for a new run. */
  readonly earlier: EarlierRun | null;
  /** Says where the time of the last minute went, and how long the step that is under way has taken. */
  readonly stepTime?: { readonly recent: StepTime | null; readonly openSeconds: number };
}

/** This interval looks live. More frequent updates would cost time without a visible gain. */
const FLUSH_INTERVAL_MS = 250;

/** The weight of the newest step in the moving average of images per second, which spans about five steps. */
const EMA_WEIGHT = 0.3;

export function liveRun(options: LiveRunOptions): LiveRun {
  const { recipe, folder, metrics, tokenFile, state, nowMs, earlier } = options;
  const boundary = decisionBoundary(recipe.losses);
  const workers = workerList(nowMs);
  // This tracks each link of the all-reduce ring, from the ranks' timings and waits.
  const ring = ringWatch();
  const scores = thinnedSeries(SCORE_COLUMNS, MAX_SCORE_ROWS, earlier?.curves?.validations);
  let verifications = earlier?.curves?.verifications ?? [];
  let hasValidationClasses = earlier?.curves?.hasValidationClasses === true;
  const timelines = stepTimelines({
    ...options,
    isWatched: () => feed.numReaders > 0,
    onStep: () => feed.touch('timeline'),
  });
  const rateOf = rateMeter();
  const eventLog = milestones();
  let run: RunFacts | null = null;
  let imagesPerSecond = NaN;
  let speed: Rate | null = null;
  let epoch = 0;
  /** The Recall@1 of a baseline that uses each image's pixels as its embedding. */
  let rawPixels: number | null = null;
  let leftOutQueries = earlier?.leftOutQueries ?? 0;
  /** The latest example queries with their nearest neighbours, which the gallery shows. */
  let { retrievals } = earlier?.plots ?? NO_PLOTS;
  let ending: Pick<RunStatus, 'phase' | 'text'> | null = null;

  const status = (): RunStatus => {
    const { phase, generation, stopping, step, members, settings, tooFewSinceMs, hasTrained } = state();
    const numJoined = members.length;
    const stepTime = options.stepTime?.recent ?? null;
    const rate =
      speed && rateNow(speed, recipe.batch.global, ending === null ? (options.stepTime?.openSeconds ?? 0) : 0);
    const waitingText =
      tooFewSinceMs !== null || (!hasTrained && phase === 'forming' && numJoined < settings.numWorkers)
        ? `${numJoined} of ${settings.numWorkers} workers are here`
        : '';
    return {
      phase: ending?.phase ?? PHASES[phase],
      text: ending?.text ?? waitingText,
      generation,
      stopping,
      steps: step,
      epoch,
      imagesPerSecond: rate?.recentImagesPerSecond ?? null,
      remainingSeconds: rate?.recentSecondsLeft ?? 0,
      stepTime: stepTime === null ? '' : stepTimeLine(stepTime, 'recent'),
      lastCheckpointStep: eventLog.lastCheckpointStep,
    };
  };
  const worldSize = (): number => state().members.reduce((count, member) => count + Number(isInGeneration(member)), 0);
  const view: LiveState = {
    tokenFile,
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
      return eventLog.markers;
    },
    get scores() {
      return scores.data();
    },
    get verifications() {
      return verifications;
    },
    get rawPixels() {
      return rawPixels;
    },
    get leftOutQueries() {
      return leftOutQueries;
    },
    get timeline() {
      return timelines.latest;
    },
    get gallery() {
      if (retrievals === null) return null;
      const { step, tile, queries } = retrievals;
      // The sheet is one JPEG of squares of `tile` pixels. Each row shows a query and then its nearest neighbours.
      const columns = 1 + Math.max(0, ...queries.map(({ neighbours }) => neighbours.length));
      return { step, sheet: `/gallery.jpg?step=${step}`, tile, columns, queries };
    },
  };
  const feed = liveFeed({
    state: view,
    steps: earlier?.curves?.steps ?? null,
    densities: (earlier?.plots ?? NO_PLOTS).densities,
    sinceMs: nowMs(),
    intervalMs: FLUSH_INTERVAL_MS,
  });

  const onTrainingStart = (trainingPlan: ControlBodies['ready'], startedAtMs: number): void => {
    const { totalSteps, stepsPerEpoch, firstStep, numParameters, engine } = trainingPlan;
    const stepOffset = trainingPlan.offsets?.steps;
    const plan = { totalSteps, stepsPerEpoch, stepOffset, numParameters, engine, images: recipe.batch.global };
    const { name, description } = recipe;
    run = { name, description: description ?? '', folder, metrics, startedAtMs, firstStep, ...plan };
    epoch = (firstStep + (stepOffset ?? 0)) / stepsPerEpoch;
    feed.touch('run');
  };
  const onStep = (progress: ControlBodies['progress'], atMs: number): void => {
    const { step, loss, learningRate, meanPositive, meanNegative } = progress;
    epoch = progress.epoch;
    const estimate = run && rateOf(progress, { ...run, worldSize: worldSize() }, atMs);
    speed = estimate?.isMeasured === true ? estimate : null;
    const rate = stepRate(progress);
    if (Number.isNaN(imagesPerSecond)) imagesPerSecond = rate;
    else if (!Number.isNaN(rate)) imagesPerSecond += EMA_WEIGHT * (rate - imagesPerSecond);
    const row = { learningRate, meanPositive, meanNegative, imagesPerSecond };
    // Workers count steps from 0, and the dashboard from 1.
    // A long curve merges steps and shows the range of their losses, which for one step is the loss itself.
    feed.step({ step: step + 1, loss, lossLeast: loss, lossMost: loss, ...row });
    feed.touch('status');
  };
  const onEvaluation = (evaluation: ControlBodies['evaluation']): void => {
    const { what, step, scores: values } = evaluation;
    if (what === 'verification') {
      verifications = withVerificationRow(verifications, evaluation);
      return feed.touch('verifications');
    }
    const metric = (name: string): number => values.find((score) => score.name === name)?.value ?? NaN;
    hasValidationClasses ||= what === 'validation';
    // The curve shows one set of images, and raw pixels are scored only on the held-out (`unseen`) ones.
    if (what === 'raw-pixels' && !hasValidationClasses) rawPixels = metric('recallAt1');
    else if (what === (hasValidationClasses ? 'validation' : 'unseen')) {
      scores.push({ step, recallAt1: metric('recallAt1'), recallAt8: metric('recallAt8'), mapAtR: metric('mapAtR') });
      leftOutQueries = numLeftOut(evaluation.conventions);
    }
    feed.touch('scores', 'rawPixels', 'leftOutQueries');
  };
  const onEvent = (event: string, fields: Readonly<Record<string, unknown>>, step: number, timeMs: number): void => {
    const description = eventLog.record(event, fields, step);
    if (description !== null) feed.event({ ...description, timeMs });
    feed.touch('markers', 'status');
  };
  /** Drops the metrics after `step`, because the resumed run may have trained beyond its checkpoint. */
  const rewindTo = (step: number): void => {
    scores.backTo(step);
    verifications = verifications.filter((row) => row.step <= step);
    if (retrievals !== null && retrievals.step > step) retrievals = null;
    feed.touch('scores', 'verifications', 'gallery');
  };
  /** Replays what the previous coordinator had recorded. `withSteps` gives each event its training step. */
  const restore = (observed: ObservedRun, events: EarlierRun['events']): void => {
    const { first: firstPlan, shape: runSummary, last: lastProgress, lastMs, evaluations } = observed;
    if (firstPlan !== null && runSummary !== null) onTrainingStart(firstPlan, runSummary.startedAtMs);
    if (lastProgress !== null) onStep(lastProgress, lastMs);
    Object.values(evaluations).forEach(onEvaluation);
    withSteps(events, state().step).forEach(({ event, fields, step, timeMs }) => onEvent(event, fields, step, timeMs));
  };
  if (earlier !== null && earlier.observed !== null) restore(earlier.observed, earlier.events);
  return {
    workers: () => workers.list(state()),
    feed,
    get plots() {
      return { densities: feed.densities, retrievals };
    },
    message(from, { kind, body }) {
      const rankOfSender = (): number => memberOf(state(), from)?.rank ?? -1;
      switch (kind) {
        case 'progress':
          onStep(body, nowMs());
          return timelines.applied(body.step);
        case 'evaluation':
          return onEvaluation(body);
        case 'heartbeat':
          workers.receive(from, body);
          return feed.touch('workers', 'status');
        case 'pace':
          if (body.steps > 0) ring.pace(ranksOf(state()), rankOfSender(), body);
          return feed.touch('edges', 'status');
        case 'whereabouts':
          return ring.whereabouts(ranksOf(state()).length, rankOfSender(), body);
        case 'density': {
          // This is a 2D histogram of positive and negative similarities, with one byte in each cell.
          const { step, pairs, betweenImages, cells, bins, least: minSimilarity } = body;
          const between = betweenImages ? 'images' : 'classes';
          const packed = Buffer.from(cells).toString('base64');
          return feed.density({ step: step + 1, pairs, between, cells: packed, bins, least: minSimilarity });
        }
        case 'retrievals':
          retrievals = body;
          return feed.touch('gallery');
        case 'trace':
          return timelines.receive(rankOfSender(), body);
        default:
          return;
      }
    },
    changed(before, after) {
      workers.changed(before, after);
      // A new generation has begun to train.
      if (hasCommitted(before, after)) {
        const trainingPlan = agreedPlan(after);
        if (run === null && trainingPlan !== null) {
          onTrainingStart(trainingPlan, nowMs());
          rewindTo(trainingPlan.firstStep);
        }
        ring.reset();
      }
      if (before.members !== after.members) feed.touch('workers');
      const hasChanged =
        before.phase !== after.phase || before.step !== after.step || before.stopping !== after.stopping;
      if (hasChanged || before.members.length !== after.members.length) feed.touch('status', 'workers', 'edges');
    },
    event: (event, fields) => onEvent(event, fields, state().step, nowMs()),
    tick: () => timelines.tick(),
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

/**
 * Returns Circle loss's decision boundary, or null for a recipe without that loss. It follows from
 * α_n (s_n − Δ_n) = α_p (s_p − Δ_p), with α_n = s_n − O_n and α_p = O_p − s_p:
 *
 *     (s_n − (O_n + Δ_n)/2)² + (s_p − (O_p + Δ_p)/2)² = ((O_n − Δ_n)² + (O_p − Δ_p)²)/4
 *
 * With the paper's optima and margins, this is s_n² + (1 − s_p)² = 2m² (Eq. 8 of Sun et al., CVPR 2020).
 */
function decisionBoundary(losses: Recipe['losses']): Boundary | null {
  const loss = losses.find(({ kind }) => kind === 'pair-circle' || kind === 'class-circle');
  if (loss?.kind !== 'pair-circle' && loss?.kind !== 'class-circle') return null;
  const { margin } = loss;
  const optimumPositive = loss.optimumPositive ?? 1 + margin;
  const optimumNegative = loss.optimumNegative ?? -margin;
  const deltaPositive = loss.deltaPositive ?? 1 - margin;
  const deltaNegative = loss.deltaNegative ?? margin;
  return {
    centreNegative: (optimumNegative + deltaNegative) / 2,
    centrePositive: (optimumPositive + deltaPositive) / 2,
    radius: Math.hypot(optimumNegative - deltaNegative, optimumPositive - deltaPositive) / 2,
    optimumNegative,
    optimumPositive,
  };
}
