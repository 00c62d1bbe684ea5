import { isAbsolute, relative } from 'node:path';
import { commandLine, counted, duration, quotedPath, type Style } from '@circlet/common';
import { formatScore, formatSpeed, leftOutSuffix } from '@circlet/common/format';
import { describeStepTime } from '../../cluster/run-folder/step-time.ts';
import type { RunSummary } from '../../cluster/status/run-summary.ts';

const SCORE_HEADINGS: Readonly<Record<string, string>> = { recallAt1: 'Recall@1', mapAtR: 'mAP@R' };

/** Formats the status of one run. */
export function formatStatus(summary: RunSummary, style: Style): string {
  const { state, detail, stepTime, checkpoint, coordinator, launcher } = summary;
  const { imagesPerSecond, secondsLeft } = shownSpeed(summary);
  const name = shortName(summary.run);
  const isActive = state === 'training' || state === 'waiting';
  const isAnswering = summary.dashboard !== null;
  const unknownSpeed = state === 'training' ? 'unknown until a step has ended' : null;
  const savedAgo = checkpoint?.ageSeconds == null ? '' : `, saved ${duration(checkpoint.ageSeconds)} ago`;
  const hosts = summary.hosts.map((host) => `${host.name} (${counted(host.workers, 'worker')})`).join(', ');
  const rows: (readonly [string, string | null])[] = [
    ['Step', `${stepText(summary) ?? 'none yet'}${summary.loss === null ? '' : `, loss ${summary.loss.toFixed(3)}`}`],
    ['Speed', imagesPerSecond === null ? unknownSpeed : `${formatSpeed(imagesPerSecond)} images/s`],
    ['Step time', stepTime && describeStepTime(stepTime, summary.stepTimeSpan)],
    ['Time left', secondsLeft === null ? unknownSpeed : duration(secondsLeft)],
    ['Scores', summary.scores.length === 0 && summary.updatedAt !== null ? 'none yet' : null],
    ...summary.scores.map((score) => ['Scores', scoreText(score)] as const),
    ['Checkpoint', checkpoint === null ? 'none' : `step ${checkpoint.step}${savedAgo}`],
    ['Hosts', hosts || null],
    ['Coordinator', isAnswering && coordinator !== null ? `process ${coordinator.pid} on ${coordinator.host}` : null],
    ['Launcher', isActive && launcher !== null ? `process ${launcher.pid} on ${launcher.host}` : null],
    ['Dashboard', summary.dashboard],
    ['Last news', isAnswering ? null : summary.updatedAt],
    ['Follow it', summary.follow],
    ['Stop it', isActive ? `${commandLine('stop')} ${quotedPath(name)}` : null],
    ['Resume it', summary.resume],
    ['', summary.resumeHow && `Run that command ${summary.resumeHow}.`],
  ];
  return [
    style.bold(`${name} ${state === 'failed' ? 'has' : 'is'} ${state}.`),
    ...(detail === '' ? [] : [detail]),
    '',
    ...rows.flatMap(([label, text]) => (text === null ? [] : `${style.dim(label.padEnd(13))}${text}`)),
  ].join('\n');
}

/** Formats a table with one run in each row. */
export function formatRunList(summaries: readonly RunSummary[], style: Style): string {
  const headings = ['Run', 'State', 'Step', 'Images/s', 'Time left', 'Checkpoint', 'Hosts'];
  const rows = summaries
    .map((summary) => ({ ...summary, ...shownSpeed(summary) }))
    .map((summary) => [
      shortName(summary.run),
      summary.saveFailure === null ? summary.state : `${summary.state}, saving fails`,
      stepText(summary) ?? '–',
      summary.imagesPerSecond === null ? '–' : formatSpeed(summary.imagesPerSecond),
      summary.secondsLeft === null ? '–' : duration(summary.secondsLeft),
      summary.checkpoint === null ? '–' : `step ${summary.checkpoint.step}`,
      summary.hosts.length > 3
        ? `${summary.hosts.length} hosts`
        : summary.hosts.map(({ name }) => name).join(', ') || '–',
    ]);
  const widths = headings.map((heading, at) => Math.max(heading.length, ...rows.map((row) => row[at]?.length ?? 0)));
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, at) => cell.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd();
  return [style.dim(line(headings)), ...rows.map(line)].join('\n');
}

/** Returns the recent speed. The status of an earlier release has only the job's mean. */
function shownSpeed(summary: RunSummary): Pick<RunSummary, 'imagesPerSecond' | 'secondsLeft'> {
  return {
    imagesPerSecond: summary.recentImagesPerSecond ?? summary.imagesPerSecond,
    secondsLeft: summary.recentSecondsLeft ?? summary.secondsLeft,
  };
}

/** Shortens a path below the current folder. */
function shortName(run: string): string {
  const path = isAbsolute(run) ? relative(process.cwd(), run) : run;
  return path === '' || path.startsWith('..') ? run : path;
}

function stepText({ step, totalSteps }: RunSummary): string | null {
  return step === null ? null : `${step}${totalSteps === null ? '' : ` of ${totalSteps}`}`;
}

function scoreText({ on, step, values, leftOutQueries }: RunSummary['scores'][number]): string {
  const shown = Object.entries(values).flatMap(([name, value]) => {
    const heading = on === 'verification' ? name : SCORE_HEADINGS[name];
    return heading === undefined || value === null ? [] : `${heading} ${formatScore(value)}`;
  });
  return `${shown.join(', ')} (${on}, step ${step}${leftOutSuffix(leftOutQueries)})`;
}
