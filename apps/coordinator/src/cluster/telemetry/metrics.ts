import { type ControlBodies, numLeftOut, SCORE_NAMES, SIMILARITY_QUANTILES, STEP_PHASES } from '@circlet/protocol';
import { MAX_VERIFICATION_SETS } from '@circlet/recipe';
import { STRANGER_REASONS, type StrangerReason } from '@circlet/security';
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from 'prom-client';
import { ERROR_CODES } from '../../error-codes.ts';
import { ALL_PARTS, STEP_PARTS, type StepTime } from '../run-folder/step-time.ts';
import { type ClusterMetrics, clusterMetrics, boundedLabel } from './cluster-metrics.ts';
import { type LastScrape, lastScrape } from './last-scrape.ts';
import { type RunMetrics, runMetrics } from './run-metrics.ts';
import { type WorkerTotals, workerTotals } from './worker-totals.ts';

/** The coordinator's Prometheus metrics. Each worker also serves its own. */
export interface CoordinatorMetrics {
  readonly registry: Registry;
  /** `cluster` tracks workers that join and leave, and `totals` aggregates the workers' own metrics. */
  readonly cluster: ClusterMetrics;
  readonly totals: WorkerTotals;
  readonly run: RunMetrics;
  readonly lastScrape: LastScrape;
  /** Labels all metrics with the name of the run folder. */
  setRunLabel(run: string): void;
  progress(progress: ControlBodies['progress']): void;
  stepTime(time: StepTime): void;
  /** Adds time that has passed, which may be a part of a pause or a wait that still goes on. */
  timePassed(time: StepTime): void;
  linkBacklog(share: number): void;
  failure(code: string): void;
  /** Counts a rejected unauthorized peer. */
  stranger(reason: StrangerReason): void;
  /** Counts a batch that was skipped because its loss or gradient was not finite. */
  batchSkipped(): void;
  collapsed(isCollapsed: boolean): void;
  checkpoint(outcome: 'saved' | 'failed' | 'left out'): void;
  evaluation(evaluation: ControlBodies['evaluation']): void;
  replicasDiffered(difference: ControlBodies['replicasDiffered']): void;
  hang(cause: string): void;
  /** Sets the duration of the current hang, or 0 if there is none. */
  hangLasts(seconds: number): void;
  /** Sets the current straggler, or null if there is none. */
  straggler(
    straggler: { readonly rank: number; readonly host: string; readonly cause: string; readonly ratio: number } | null,
  ): void;
}

/** When a rank's weights diverge, they are repaired (`healed`), or the rank is removed if it recurs (`set aside`). */
const DIFFERENCE_OUTCOMES = ['healed', 'set aside', 'undecided'];

/** The buckets double from 10 ms, for small networks on a GPU, to 40 s, for ResNet100 on a few cores. */
const STEP_BUCKETS = [0.01, 0.02, 0.04, 0.08, 0.16, 0.32, 0.64, 1.28, 2.56, 5.12, 10.24, 20.48, 40.96];

export function coordinatorMetrics(): CoordinatorMetrics {
  const registry = new Registry();
  const registers = [registry];
  collectDefaultMetrics({ register: registry });
  const gauge = <L extends string = never>(name: string, help: string, labelNames: readonly L[] = []): Gauge<L> =>
    new Gauge({ name, help, labelNames, registers });
  const counter = <L extends string = never>(name: string, help: string, labelNames: readonly L[] = []): Counter<L> =>
    new Counter({ name, help, labelNames, registers });
  const stepSeconds = new Histogram({
    name: 'circlet_step_duration_seconds',
    help: 'Duration of each phase of a training step on rank 0.',
    labelNames: ['phase'],
    buckets: STEP_BUCKETS,
    registers,
  });
  const stepTime = counter(
    'circlet_step_time_seconds_total',
    'Time of the training steps by part: "computing", or waiting for "images", the "network" or a "slowerWorker". The parts add up to the steps, without the pauses between them.',
    ['part'],
  );
  const trainingTime = counter(
    'circlet_training_seconds_total',
    'Time on the clock by part, as in the log and the report: the four parts of the steps, and the pauses for a "validation" or a "checkpoint". A long pause or wait for images counts while it lasts.',
    ['part'],
  );
  const backlog = gauge(
    'circlet_link_backlog_ratio',
    'Recent share of the time in which data queued up before the busiest network link between the hosts. It is measured on Linux, for IPv4.',
  );
  const loss = gauge('circlet_loss', 'Mean loss over the global batch of the last step.');
  const learningRate = gauge('circlet_learning_rate', 'Learning rate of the last step.');
  const norm = gauge('circlet_gradient_norm', 'L2 norm of the last gradient, before clipping.');
  const similarity = gauge(
    'circlet_similarity_mean',
    'Mean cosine similarity of the "positive" and "negative" pairs in the last batch.',
    ['pairs'],
  );
  const quantiles = gauge(
    'circlet_similarity',
    'Quantiles (0.05, 0.25, 0.5, 0.75, 0.95) of the cosine similarity of "positive" and "negative" pairs, sampled about once a second.',
    ['pairs', 'level'],
  );
  const step = gauge('circlet_step', 'Number of completed steps, including those before a resume.');
  const epoch = gauge('circlet_epoch', 'Number of epochs trained so far, as a fraction.');
  const images = counter('circlet_images_total', 'Images that all workers together have trained on.');
  const steps = counter('circlet_steps_total', 'Optimizer steps that were applied.');
  const errors = counter(
    'circlet_errors_total',
    'Rejected workers, messages from other releases and run failures, by error code. Unknown codes count as "other".',
    ['code'],
  );
  const unauthorized = counter(
    'circlet_strangers_total',
    'Connections, control messages and HTTP requests that the coordinator rejected as unauthorized or malformed.',
    ['reason'],
  );
  const differences = counter(
    'circlet_replica_differences_total',
    'Replica consistency checks that found diverged weights, by outcome: "healed", "set aside" (quarantined) or "undecided".',
    ['outcome'],
  );
  const hangs = counter(
    'circlet_hangs_total',
    'Times that training made no progress within the hang timeout, by cause: a "busy" or "silent" worker, a deadlock ("circle") or "lost" data.',
    ['cause'],
  );
  const collapsed = gauge(
    'circlet_embeddings_collapsed',
    '1 while the embeddings have collapsed, otherwise 0. Collapse means that over 20 steps the mean cosine between the images of a batch is above 0.99, or that the mean positive cosine is less than 0.01 above the negative one, while that is beyond ±0.95. It also means that the cosine between the images has risen above 0.5 for 50 steps, in which s_p − s_n was below 0.01 or below 5% of 1 − s_n.',
  );
  const hangSeconds = gauge(
    'circlet_hang_seconds',
    'Duration of the current hang, or 0 while training makes progress.',
  );
  const scores = gauge(
    'circlet_validation_score',
    'Latest value of each validation metric, on the validation images or else the held-out ones, from 0 to 1.',
    ['score'],
  );
  const leftOut = gauge(
    'circlet_validation_left_out_queries',
    'Queries without a match, which circlet_validation_score leaves out.',
  );
  const accuracies = gauge(
    'circlet_verification_accuracy',
    'Latest accuracy on each verification set that --validate-on names, from 0 to 1.',
    ['set'],
  );
  const stragglers = gauge(
    'circlet_straggler',
    'Slowdown of the straggling rank relative to the median rank. The series exists only while there is a straggler.',
    ['straggler', 'cause', 'host'],
  );
  const skippedBatches = counter(
    'circlet_batches_refused_total',
    'Batches that were skipped because the loss or gradient was not finite.',
  );
  const checkpoints = counter(
    'circlet_checkpoints_total',
    'Scheduled checkpoints by outcome: "saved", "failed", or "left out" because the previous one was still being written.',
    ['outcome'],
  );
  // The series start at 0, because Prometheus sees no increase in one that first appears as 1.
  for (const outcome of DIFFERENCE_OUTCOMES) differences.inc({ outcome }, 0);
  for (const outcome of ['saved', 'failed', 'left out']) checkpoints.inc({ outcome }, 0);
  for (const reason of STRANGER_REASONS) unauthorized.inc({ reason }, 0);
  const totals = workerTotals(registry);
  new Counter({
    name: 'circlet_workers_sender_waiting_seconds_total',
    help: 'Time that all other ranks together waited in collective ops for data from rank "from".',
    labelNames: ['from'],
    registers,
    collect() {
      this.reset();
      totals.waitsBySender().forEach((seconds, from) => this.inc({ from }, seconds));
    },
  });
  let isHung = false;
  let hasValidationClasses = false;
  return {
    registry,
    cluster: clusterMetrics(registry),
    totals,
    run: runMetrics(registry, () => isHung),
    lastScrape: lastScrape(),
    setRunLabel: (run) => registry.setDefaultLabels({ run }),
    progress(progress) {
      loss.set(progress.loss);
      learningRate.set(progress.learningRate);
      norm.set(progress.gradientNorm);
      step.set(progress.step + 1);
      epoch.set(progress.epoch);
      similarity.set({ pairs: 'positive' }, progress.meanPositive);
      similarity.set({ pairs: 'negative' }, progress.meanNegative);
      SIMILARITY_QUANTILES.forEach((quantile, index) => {
        const level = String(quantile);
        const [positive, negative] = [progress.positiveQuantiles[index], progress.negativeQuantiles[index]];
        if (positive !== undefined) quantiles.set({ pairs: 'positive', level }, positive);
        if (negative !== undefined) quantiles.set({ pairs: 'negative', level }, negative);
      });
      images.inc(progress.images);
      steps.inc();
      progress.seconds.forEach(({ phase, seconds }) =>
        stepSeconds.observe({ phase: boundedLabel(STEP_PHASES, phase) }, seconds),
      );
    },
    stepTime: (time) => STEP_PARTS.forEach((part) => stepTime.inc({ part }, time[part] ?? 0)),
    timePassed: (time) => ALL_PARTS.forEach((part) => trainingTime.inc({ part }, time[part] ?? 0)),
    linkBacklog: (share) => backlog.set(share),
    failure: (code) => errors.inc({ code: boundedLabel(ERROR_CODES, code) }),
    stranger: (reason) => unauthorized.inc({ reason }),
    hang: (cause) => hangs.inc({ cause }),
    hangLasts(seconds) {
      isHung = seconds > 0;
      hangSeconds.set(seconds);
    },
    replicasDiffered: ({ outcome }) => differences.inc({ outcome: boundedLabel(DIFFERENCE_OUTCOMES, outcome) }),
    straggler(straggler) {
      stragglers.reset();
      if (straggler === null) return;
      stragglers.set(
        { straggler: String(straggler.rank), cause: straggler.cause, host: straggler.host },
        straggler.ratio,
      );
    },
    collapsed: (isCollapsed) => collapsed.set(Number(isCollapsed)),
    batchSkipped: () => skippedBatches.inc(),
    checkpoint: (outcome) => checkpoints.inc({ outcome }),
    evaluation({ what, scores: values, conventions }) {
      if (what === 'verification') {
        accuracies.reset();
        values.slice(0, MAX_VERIFICATION_SETS).forEach(({ name, value }) => accuracies.set({ set: name }, value));
      }
      // `scores` follows one set of images: the validation classes if there are any, else the held-out (`unseen`) ones.
      hasValidationClasses ||= what === 'validation';
      if (what !== (hasValidationClasses ? 'validation' : 'unseen')) return;
      values.forEach(({ name, value }) => scores.set({ score: boundedLabel(SCORE_NAMES, name) }, value));
      leftOut.set(numLeftOut(conventions));
    },
  };
}
