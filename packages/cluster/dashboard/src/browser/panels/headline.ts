import { leftOutSuffix } from '@circlet/common/format';
import { parameterCount } from '@circlet/common/internal/rounded';
import type { LiveState, RunStatus, WorkerState } from '../../feed/messages.ts';
import { byId, element, setAttribute, setText } from '../element.ts';
import { isOver, type PageState } from '../page-state.ts';
import { duration, figure, plural, score, integer } from '../format.ts';

const PHASES: Readonly<Record<RunStatus['phase'], string>> = {
  waiting: 'waiting for workers',
  preparing: 'forming the process group',
  training: 'training',
  draining: 'resizing',
  complete: 'complete',
  stopped: 'stopped',
  failed: 'failed',
};

/** Shows the run's name, phase, progress and key figures. `rawPixels` is the baseline Recall@1 without a network. */
export function headline(isLost: () => boolean): (page: PageState) => void {
  const tabTitle = document.querySelector('title') as HTMLTitleElement;
  const name = byId('run-name');
  const about = byId('run-about');
  const phaseBadge = element('span', { class: 'pill' });
  const barFill = element('div', { class: 'done' });
  const attributes = { class: 'bar', role: 'progressbar', 'aria-label': 'Steps trained', 'aria-valuemin': 0 };
  const bar = element('div', attributes, barFill);
  const progressText = element('p', { class: 'along' });
  const stepTime = element('p', { class: 'along', id: 'step-time' });
  byId('progress').append(bar, progressText, stepTime);
  const figures = new Map(
    ['Loss', 'Recall@1', 'Images per second', 'Learning rate', 'Workers', 'Time left'].map((title) => {
      const value = element('dd', { id: `figure-${title.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-')}` });
      const note = element('dd', { class: 'note' });
      byId('figures').append(element('div', {}, element('dt', {}, title), value, note));
      return [title, { value, note }] as const;
    }),
  );
  const showFigure = (title: string, value: string, note = ''): void => {
    const found = figures.get(title);
    if (found === undefined) return;
    setText(found.value, value);
    setText(found.note, note);
  };
  return ({ live, steps }) => {
    if (live === null) return;
    const { run, status } = live;
    setText(name, run?.name ?? 'Waiting for the run');
    if (phaseBadge.parentNode === null) name.after(phaseBadge);
    const phase = isLost() ? 'no connection' : PHASES[status.phase];
    setText(phaseBadge, status.stopping && phase === PHASES.training ? 'stopping after this step' : phase);
    setAttribute(phaseBadge, 'data-phase', isLost() ? 'waiting' : status.phase);
    setText(about, aboutText(live));
    setText(tabTitle, `${run === null ? '' : `${run.name} · `}${phase} · Circlet`);
    const total = run?.totalSteps ?? 0;
    const fraction = total === 0 ? 0 : Math.min(1, status.steps / total);
    // Three decimals are finer than a pixel of the bar.
    barFill.style.transform = `scaleX(${fraction.toFixed(3)})`;
    setAttribute(bar, 'aria-valuemax', String(total));
    setAttribute(bar, 'aria-valuenow', String(status.steps));
    setAttribute(bar, 'aria-valuetext', `${status.steps} of ${total} steps`);
    const epochs = run === null ? 0 : (run.totalSteps + (run.stepOffset ?? 0)) / run.stepsPerEpoch;
    setText(
      progressText,
      run === null
        ? ''
        : `step ${integer(status.steps)} of ${integer(total)} · epoch ${status.epoch.toFixed(1)} of ${Number(epochs.toFixed(1))} · generation ${status.generation}`,
    );
    setText(stepTime, status.stepTime ?? '');
    const last = (column: 'loss' | 'learningRate' | 'imagesPerSecond'): number => steps.column(column).at(-1) ?? NaN;
    showFigure('Loss', figure(last('loss')), run === null ? '' : lossNote(steps));
    const recall = live.scores.columns.recallAt1.at(-1) ?? NaN;
    const baseline = live.rawPixels === null ? 'validation' : `raw pixels ${score(live.rawPixels)}`;
    showFigure('Recall@1', score(recall), baseline + leftOutSuffix(live.leftOutQueries));
    showFigure(
      'Images per second',
      figure(status.imagesPerSecond ?? last('imagesPerSecond')),
      run === null ? '' : `${integer(run.images)} per step`,
    );
    showFigure('Learning rate', figure(last('learningRate')));
    const numOf = (state: WorkerState): number => live.workers.filter((worker) => worker.state === state).length;
    const lost = numOf('lost');
    // After the run has ended the workers exit one by one, so their count means nothing.
    if (isOver(status.phase)) showFigure('Workers', '–', 'all have left');
    else showFigure('Workers', integer(numOf('training')), lost > 0 ? `${plural(lost, 'worker')} lost` : 'training');
    showFigure('Time left', timeLeft(status, total), checkpointNote(status));
  };
}

/** Formats the remaining time, which is unknown before the first step. */
function timeLeft({ phase, steps, remainingSeconds }: RunStatus, totalSteps: number): string {
  const isKnown = remainingSeconds > 0 || (totalSteps > 0 && steps >= totalSteps);
  return isKnown && !isOver(phase) ? duration(remainingSeconds) : '–';
}

function aboutText({ run, status }: LiveState): string {
  if (status.phase === 'failed' || run === null) return status.text;
  return `${parameterCount(run.numParameters)} on ${run.engine}`;
}

/** A long run's steps are merged, so that the newest loss is a mean. The lowest is always a single step's. */
function lossNote(steps: PageState['steps']): string {
  const lowest = Math.min(...steps.column('lossLeast').filter(Number.isFinite));
  if (lowest === Infinity) return '';
  return `${steps.stride > 1 ? `mean of up to ${integer(steps.stride)} steps · ` : ''}lowest ${figure(lowest)}`;
}

function checkpointNote({ lastCheckpointStep }: RunStatus): string {
  return lastCheckpointStep === null ? 'no checkpoint yet' : `checkpoint at step ${integer(lastCheckpointStep)}`;
}
