import { duration, progressBar, progressDisplay, type ProgressStream, type Style } from '@circlet/common';
import { formatScore, formatSpeed } from '@circlet/common/format';
import type { WorkerFacts } from '@circlet/dashboard';
import { type ControlBodies, hasTrainedClasses, LEFT_OUT, noteOf } from '@circlet/protocol';
import { describeEvent, type Fields } from './event-text.ts';
import { type Estimate, rateMeter } from './rate-meter.ts';
import { formatReport } from './report-text.ts';
import type { Progress, Reporter, RunShape } from './reporter.ts';
import { type ToldCauses, toldCauses } from './told-causes.ts';
import { isInLongPhase, phaseSummary, workerLines } from './worker-lines.ts';

export interface TextReporterOptions {
  readonly stream: ProgressStream & { readonly rows?: number };
  readonly style: Style;
  /** Whether only warnings and the final report are printed. */
  readonly quiet: boolean;
  readonly nowMs: () => number;
  /** Without a terminal, progress is printed at most once in this time. The default is 5,000. */
  readonly plainIntervalMs?: number;
}

const LIVE_INTERVAL_MS = 100;
/** Without a terminal, the workers' phase is printed at this interval while no step ends, as during an evaluation. */
const PHASE_INTERVAL_MS = 15_000;
const BAR_CELLS = 20;
const DEFAULT_ROWS = 24;
/** These milestones are not printed, because other lines already report them. */
const UNPRINTED_EVENTS = new Set([
  'generation formed',
  'training started',
  'evaluation',
  'stopping after this step',
  'checkpoint failed',
  'checkpoint left out',
  'xla turned off',
]);

/** Prints a live progress line and one line for each worker in a terminal, and plain lines at intervals elsewhere. */
export function textReporter(options: TextReporterOptions): Reporter {
  const { stream, style, quiet, nowMs, plainIntervalMs = 5_000 } = options;
  const display = progressDisplay(stream, nowMs);
  const isLive = display.isTerminal && !quiet;
  const rateOf = rateMeter();
  const causes = toldCauses(nowMs);
  let latest: { readonly progress: Progress; readonly run: RunShape; readonly rate: Estimate } | null = null;
  let workers: readonly WorkerFacts[] = [];
  let silentSinceMs: number | null = null;
  let isOver = false;

  const info = (text: string): void => {
    if (!quiet) display.print(text);
  };
  const logSlowPhase = (): void => {
    silentSinceMs ??= nowMs();
    if (isOver || nowMs() - silentSinceMs < PHASE_INTERVAL_MS) return;
    silentSinceMs = nowMs();
    const when = latest === null ? 'Getting ready' : `After step ${latest.progress.step + 1}`;
    info(`${when}: ${phaseSummary(workers)}`);
  };
  const draw = (showsPhase = workers.some(isInLongPhase)): void => {
    // Nothing is drawn below the final report.
    if (isOver) return;
    const { width } = display;
    const perWorker = workerLines(workers, { rows: stream.rows || DEFAULT_ROWS, width }).map((text) => style.dim(text));
    const phases = perWorker.length > 0 ? '' : phaseSummary(workers);
    const headline =
      latest === null || showsPhase
        ? phaseSummary(workers).slice(0, width)
        : liveProgress(latest.progress, latest.run, latest.rate, phases, width);
    display.show(headline, ...perWorker);
  };

  return {
    event(event, fields = {}) {
      if (!UNPRINTED_EVENTS.has(event)) info(eventLine(event, withCauseOnce(event, fields, causes), style));
    },
    note: info,
    warn(text) {
      causes.warned(text);
      display.print(`${style.warning('warning:')} ${text}`);
    },
    progress(progress, run) {
      const rate = rateOf(progress, run, nowMs());
      latest = { progress, run, rate };
      silentSinceMs = null;
      const isLast = progress.step + 1 >= run.totalSteps;
      if (isLive) {
        // The latest heartbeats may still name a phase that this step has left behind.
        if (isLast) draw(/* showsPhase */ false);
        else if (display.isDue(LIVE_INTERVAL_MS)) draw();
      } else if (display.isDue(plainIntervalMs) || isLast) {
        info(plainProgress(progress, run, rate));
      }
    },
    workers(current) {
      workers = current;
      if (isLive) {
        if (display.isDue(LIVE_INTERVAL_MS)) draw();
      } else {
        const isOutsideSteps = latest === null ? workers.length > 0 : workers.some(isInLongPhase);
        if (isOutsideSteps) logSlowPhase();
      }
    },
    evaluation: (evaluation) => info(evaluationLine(evaluation)),
    report(report, directory, page) {
      display.print(formatReport(report, directory, style, page));
      isOver = true;
    },
    failed: () => undefined,
    [Symbol.dispose]() {
      display[Symbol.dispose]();
      isOver = true;
    },
  };
}

function withCauseOnce(event: string, fields: Fields, causes: ToldCauses): Fields {
  const { reason } = fields;
  if (typeof reason !== 'string') return fields;
  return { ...fields, reason: causes.tell(event, describeEvent(event, fields)?.text ?? event, reason) };
}

/** Formats a milestone as the dashboard's sentence, followed by its reason, error code and path if it has them. */
function eventLine(event: string, fields: Fields, style: Style): string {
  const description = describeEvent(event, fields);
  const details =
    description === null
      ? Object.entries(fields).map(([name, value]) => `${name} ${String(value)}`)
      : [description.reason || fields['reason'], fields['code'], fields['path']].filter(
          (detail): detail is string => typeof detail === 'string' && detail !== '',
        );
  const text = description?.text ?? event;
  return details.length === 0 ? text : `${text} ${style.dim(`(${details.join('; ')})`)}`;
}

function evaluationLine(evaluation: ControlBodies['evaluation']): string {
  const { what, scores, numImages, numClasses, step, conventions, choice } = evaluation;
  if (what === 'verification') {
    const accuracies = scores.map(({ name, value, margin }) => `${formatScore(value, margin)} on ${name}`);
    return `After step ${step}, the verification accuracy is ${accuracies.join(', ')}.`;
  }
  const heldOut = hasTrainedClasses(conventions) ? 'classes, which are not held out' : 'held-out classes';
  const classes = what === 'validation' ? 'validation classes' : heldOut;
  const format = (metric: string): string => {
    const score = scores.find(({ name }) => name === metric);
    return formatScore(score?.value ?? NaN, score?.margin);
  };
  const stepSubject = step === 0 ? 'The pretrained model' : `After step ${step}, the model`;
  const modelSubject = choice === undefined ? stepSubject : 'The chosen model';
  const subject = what === 'raw-pixels' ? 'The raw-pixel baseline' : modelSubject;
  const leftOut = noteOf(conventions, LEFT_OUT);
  return `${subject} reaches Recall@1 ${format('recallAt1')} on ${numImages} images of ${numClasses} ${classes} (mAP@R ${format('mapAtR')}).${leftOut === undefined ? '' : ` ${leftOut}.`}`;
}

/** Formats a log line such as `epoch 1.3/24  step 39/744  loss 41.020  419 images/s  2 min 6 s left  2 workers`. */
function plainProgress(progress: Progress, run: RunShape, rate: Estimate): string {
  const workers = `${run.worldSize} worker${run.worldSize === 1 ? '' : 's'}`;
  return [...progressParts(progress, run, rate), workers].join('  ');
}

/** Formats the terminal's progress line, dropping parts until it fits `width`. `phases` sums up the workers, or is empty. */
function liveProgress(progress: Progress, run: RunShape, rate: Estimate, phases: string, width: number): string {
  const [epoch, step, loss, speed, left] = progressParts(progress, run, rate);
  const bar = progressBar((progress.step + 1) / run.totalSteps, BAR_CELLS);
  const lines = [
    [bar, epoch, step, loss, speed, left, ...(phases === '' ? [] : [phases])],
    [bar, epoch, step, loss, speed, left],
    [epoch, step, loss, speed, left],
    [step, loss, left],
    [step, left],
  ].map((parts) => parts.filter((part) => part !== undefined).join('  '));
  return lines.find(({ length }) => length <= width) ?? (step ?? '').slice(0, Math.max(0, width));
}

function progressParts(progress: Progress, run: RunShape, rate: Estimate): string[] {
  const epochs = (run.totalSteps + (run.stepOffset ?? 0)) / run.stepsPerEpoch;
  const estimates = [`${formatSpeed(rate.recentImagesPerSecond)} images/s`, `${duration(rate.recentSecondsLeft)} left`];
  return [
    `epoch ${progress.epoch.toFixed(1)}/${Number(epochs.toFixed(1))}`,
    `step ${progress.step + 1}/${run.totalSteps}`,
    `loss ${progress.loss.toFixed(3)}`,
    ...(rate.isMeasured ? estimates : []),
  ];
}
