import type { Style } from '@circlet/common';
import type { WorkerFacts } from '@circlet/dashboard';
import { type ControlBodies, hasTrainedClasses } from '@circlet/protocol';
import { eventWords } from './event-text.ts';
import { liveRegion } from './live-region.ts';
import { liveProgress, plainProgress } from './progress-line.ts';
import { formatReport } from './report.ts';
import { type Progress, type Rate, rateMeter, type Reporter, type RunShape } from './reporter.ts';
import { doingLine, workerLines } from './worker-lines.ts';

export interface TextReporterOptions {
  readonly stream: Pick<NodeJS.WriteStream, 'write'> & {
    readonly isTTY?: boolean;
    readonly columns?: number;
    readonly rows?: number;
  };
  readonly style: Style;
  /** Nothing but warnings and the closing report. */
  readonly quiet: boolean;
  readonly nowMs: () => number;
  /** Without a terminal: at most one progress line in this time. Default 5,000. */
  readonly plainIntervalMs?: number;
}

const LIVE_INTERVAL_MS = 100;
/** Without a terminal, until the first step: a data set of millions takes minutes to open. */
const STARTING_INTERVAL_MS = 15_000;
/** Of a terminal that does not tell its own. */
const USUAL_COLUMNS = 80;
const USUAL_ROWS = 24;
/** These milestones are not printed, because other lines already report them. */
const TOLD_OTHERWISE = new Set([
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
  const sayHowItStarts = (): void => {
    startingMs ??= nowMs();
    if (nowMs() - startingMs < STARTING_INTERVAL_MS) return;
    startingMs = nowMs();
    info(`Training has not started yet: ${doingLine(workers)}`);
  };
  const draw = (): void => {
    // Workers that leave are no progress: nothing moves behind the report.
    if (isOver) return;
    // The last column stays free: some terminals go to the next line once it is written.
    const width = (stream.columns || USUAL_COLUMNS) - 1;
    const below = workerLines(workers, { rows: stream.rows || USUAL_ROWS, width }).map((text) => style.dim(text));
    const doing = below.length > 0 ? '' : doingLine(workers);
    const first =
      latest === null
        ? doingLine(workers).slice(0, width)
        : liveProgress(latest.progress, latest.run, latest.rate, doing, width);
    region.show([first, ...below]);
  };

  return {
    event(event, fields = {}) {
      if (!TOLD_OTHERWISE.has(event)) info(eventLine(event, fields, style));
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
        sayHowItStarts();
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
  const words = eventWords(event, fields);
  const details =
    words === null
      ? Object.entries(fields).map(([name, value]) => `${name} ${String(value)}`)
      : [words.reason || fields['reason'], fields['code'], fields['path']].filter(
          (detail): detail is string => typeof detail === 'string' && detail !== '',
        );
  const text = words?.text ?? event;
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
  const of = (metric: string): string => (scores.find(({ name }) => name === metric)?.value ?? Number.NaN).toFixed(3);
  const model = step === 0 ? 'The pretrained model' : `After step ${step}, the model`;
  const subject = what === 'raw-pixels' ? 'The raw-pixel baseline' : model;
  return `${subject} reaches Recall@1 ${of('recallAt1')} on ${numImages} images of ${numClasses} ${classes} (mAP@R ${of('mapAtR')}).`;
}
