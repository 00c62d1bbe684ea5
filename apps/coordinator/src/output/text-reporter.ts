import type { Style } from '@circlet/common';
import type { WorkerFacts } from '@circlet/dashboard';
import { type ControlBodies, hasTrainedClasses } from '@circlet/protocol';
import { describeEvent } from './event-text.ts';
import { liveRegion } from './live-region.ts';
import { liveProgress, plainProgress } from './progress-line.ts';
import { formatReport } from './report.ts';
import { type Progress, type Rate, rateMeter, type Reporter, type RunShape } from './reporter.ts';
import { phaseSummary, workerLines } from './worker-lines.ts';

export interface TextReporterOptions {
  readonly stream: Pick<NodeJS.WriteStream, 'write'> & {
    readonly isTTY?: boolean;
    readonly columns?: number;
    readonly rows?: number;
  };
  readonly style: Style;
  /** Whether only warnings and the final report are printed. */
  readonly quiet: boolean;
  readonly nowMs: () => number;
  /** Without a terminal, progress is printed at most once in this time. The default is 5,000. */
  readonly plainIntervalMs?: number;
}

const LIVE_INTERVAL_MS = 100;
/** Without a terminal, the workers' phase is printed at this interval until the first step, which may take minutes. */
const STARTING_INTERVAL_MS = 15_000;
/** Of a terminal that does not tell its own. */
const USUAL_COLUMNS = 80;
const USUAL_ROWS = 24;
/** These milestones are not printed, because other lines already report them. */
const UNPRINTED_EVENTS = new Set([
  'generation formed',
  'training started',
  'evaluation',
  'stopping after this step',
  'checkpoint failed',
  'checkpoint left out',
]);

/** Prints a live progress line and one line for each worker in a terminal, and plain lines at intervals elsewhere. */
export function textReporter(options: TextReporterOptions): Reporter {
  const { stream, style, quiet, nowMs, plainIntervalMs = 5_000 } = options;
  const isLive = stream.isTTY === true && !quiet;
  const rateOf = rateMeter();
  let latest: { readonly progress: Progress; readonly run: RunShape; readonly rate: Rate } | null = null;
  let workers: readonly WorkerFacts[] = [];
  const region = liveRegion(stream);
  let lastMs = -Infinity;
  let startingMs: number | null = null;
  let isOver = false;

  const line = (text: string): void => {
    region.clear();
    stream.write(`${text}\n`);
  };
  const info = (text: string): void => {
    if (!quiet) line(text);
  };
  const isDue = (intervalMs: number): boolean => {
    const now = nowMs();
    if (now - lastMs < intervalMs) return false;
    lastMs = now;
    return true;
  };
  const logSlowStart = (): void => {
    startingMs ??= nowMs();
    if (nowMs() - startingMs < STARTING_INTERVAL_MS) return;
    startingMs = nowMs();
    info(`Training has not started yet: ${phaseSummary(workers)}`);
  };
  const draw = (): void => {
    // Nothing is drawn below the final report.
    if (isOver) return;
    // The last column stays free: some terminals go to the next line once it is written.
    const width = (stream.columns || USUAL_COLUMNS) - 1;
    const below = workerLines(workers, { rows: stream.rows || USUAL_ROWS, width }).map((text) => style.dim(text));
    const doing = below.length > 0 ? '' : phaseSummary(workers);
    const first =
      latest === null
        ? phaseSummary(workers).slice(0, width)
        : liveProgress(latest.progress, latest.run, latest.rate, doing, width);
    region.show([first, ...below]);
  };

  return {
    event(event, fields = {}) {
      if (!UNPRINTED_EVENTS.has(event)) info(eventLine(event, fields, style));
    },
    note: info,
    warn: (text) => line(`${style.warning('warning:')} ${text}`),
    progress(progress, run) {
      const rate = rateOf(progress, run, nowMs());
      latest = { progress, run, rate };
      const isLast = progress.step + 1 >= run.totalSteps;
      if (isLive) {
        if (isDue(LIVE_INTERVAL_MS) || isLast) draw();
      } else if (isDue(plainIntervalMs) || isLast) {
        info(plainProgress(progress, run, rate));
      }
    },
    workers(current) {
      workers = current;
      if (isLive) {
        if (isDue(LIVE_INTERVAL_MS)) draw();
      } else if (latest === null && workers.length > 0) {
        logSlowStart();
      }
    },
    evaluation: (evaluation) => info(evaluationLine(evaluation)),
    report(report, directory, page) {
      line(formatReport(report, directory, style, page));
      isOver = true;
    },
    failed: () => undefined,
    [Symbol.dispose]() {
      region.clear();
      isOver = true;
    },
  };
}

/** Formats a milestone as the dashboard's sentence, followed by its reason, error code and path if it has them. */
function eventLine(event: string, fields: Readonly<Record<string, unknown>>, style: Style): string {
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

function evaluationLine({
  what,
  scores,
  numImages,
  numClasses,
  step,
  conventions,
}: ControlBodies['evaluation']): string {
  const heldOut = hasTrainedClasses(conventions) ? 'classes, which are not held out' : 'held-out classes';
  const classes = what === 'validation' ? 'validation classes' : heldOut;
  const format = (metric: string): string =>
    (scores.find(({ name }) => name === metric)?.value ?? Number.NaN).toFixed(3);
  const model = step === 0 ? 'The pretrained model' : `After step ${step}, the model`;
  const subject = what === 'raw-pixels' ? 'The raw-pixel baseline' : model;
  return `${subject} reaches Recall@1 ${format('recallAt1')} on ${numImages} images of ${numClasses} ${classes} (mAP@R ${format('mapAtR')}).`;
}
