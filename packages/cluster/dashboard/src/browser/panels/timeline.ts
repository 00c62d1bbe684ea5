import type { StepTimelineFacts, TimelineSpan } from '../../feed/messages.ts';
import { phaseWords } from '../../feed/phase-words.ts';
import type { Colours } from '../colours.ts';
import { byId, element, setText } from '../element.ts';
import { drawWhenVisible } from '../draw-when-visible.ts';
import type { PageState } from '../page-state.ts';
import { milliseconds, THIN, integer } from '../format.ts';
import { canvasIn } from './canvas.ts';

const KINDS: readonly (readonly [kind: TimelineSpan['kind'], name: string])[] = [
  ['data', 'waiting for data'],
  ['forward', 'forward'],
  ['backward', 'backward'],
  // On GPUs and in deterministic mode, the end of the forward pass cannot be timed.
  ['passes', 'forward and backward'],
  ['bucket', 'gradient buckets'],
  ['sum', 'exposed all-reduce'],
  ['apply', 'optimizer step'],
];
/** Above this many ranks, each row shrinks to a thin line. */
const MAX_TALL_ROWS = 16;
/** A tall row shows the phases above this y offset, and the collective ops (gradient buckets and others) below it. */
const COLLECTIVES_TOP = 22;
/** The margins around the bars, in pixels. */
const LEFT = 52;
const RIGHT = 10;
const BOTTOM = 26;
/** Screen readers get a sentence for at most this many ranks. */
const MAX_DESCRIBED_RANKS = 16;

/** Draws the phases of one step for every worker, on a common time axis. */
export function timeline(colours: Colours): { show(page: PageState): void; repaint(): void } {
  const caption = element('p', { class: 'aside' });
  const picture = element('div', { class: 'step', role: 'img' });
  const entries = KINDS.map(([kind, name]) => {
    const patch = element('i');
    patch.style.background = `var(--span-${kind})`;
    return { kind, item: element('li', {}, patch, name) };
  });
  const legend = element('ul', { class: 'legend' }, ...entries.map(({ item }) => item));
  const note = element('p', { class: 'aside' });
  const descriptions = element('ul', { class: 'unseen' });
  const empty = element('p', { class: 'empty' }, 'A step is drawn here every few seconds during training.');
  byId('timeline').append(caption, picture, legend, note, descriptions, empty);
  const canvas = canvasIn(picture, () => draw());
  let shownStep: StepTimelineFacts | null = null;
  let pointer: { readonly x: number; readonly y: number } | null = null;

  const rowHeight = (): number => {
    const numRows = shownStep?.rows.length ?? 0;
    // A tall row is 36 pixels high. Thin rows share 420 pixels, but each gets from 3 to 14.
    return numRows <= MAX_TALL_ROWS ? 36 : Math.max(3, Math.min(14, 420 / numRows));
  };
  const draw = (): void => {
    if (shownStep === null) return;
    const { context, width } = canvas.clear();
    const { rows, lengthMs } = shownStep;
    const rowPx = rowHeight();
    const isTall = rows.length <= MAX_TALL_ROWS;
    const bottom = rows.length * rowPx;
    const xOfTime = (ms: number): number => LEFT + ((width - LEFT - RIGHT) * ms) / lengthMs;
    context.font = '11px Inter, system-ui, sans-serif';
    context.textBaseline = 'middle';
    for (const tick of ticks(lengthMs, width)) {
      context.strokeStyle = colours.of('hairline');
      context.beginPath();
      context.moveTo(Math.round(xOfTime(tick)) + 0.5, 0);
      context.lineTo(Math.round(xOfTime(tick)) + 0.5, bottom);
      context.stroke();
      context.fillStyle = colours.of('muted');
      context.textAlign = tick === 0 ? 'left' : 'center';
      context.fillText(tickText(tick, lengthMs), xOfTime(tick), bottom + 15);
    }
    rows.forEach(({ rank, spans }, index) => {
      const top = index * rowPx;
      const rowsPerLabel = Math.ceil(14 / rowPx); // A label needs 14 pixels.
      if (isTall || index % rowsPerLabel === 0) {
        context.fillStyle = colours.of('muted');
        context.textAlign = 'right';
        // With thin rows, the first label would be cut off at the top.
        context.fillText(isTall ? `rank ${rank}` : String(rank), LEFT - 8, Math.max(6, top + rowPx / 2));
      }
      for (const { kind, beginMs, endMs } of spans) {
        const isCollective = kind === 'bucket' || kind === 'other';
        if (isCollective && !isTall) continue;
        context.fillStyle = colours.of(isCollective ? 'span-bucket' : `span-${kind}`);
        const [begin, end] = [xOfTime(beginMs), xOfTime(endMs)];
        const gapPx = end - begin > 3 ? 1 : 0;
        const barPx = Math.max(1, end - begin - gapPx);
        context.beginPath();
        if (isCollective) context.roundRect(begin, top + COLLECTIVES_TOP + 2, barPx, 5, 2);
        else if (isTall) context.roundRect(begin, top + 5, barPx, 16, 4);
        else context.roundRect(begin, top + 0.5, barPx, rowPx - 1, 0);
        context.globalAlpha = isCollective ? 0.75 : 1;
        context.fill();
        context.globalAlpha = 1;
      }
    });
  };
  const hoverText = (): string => {
    if (shownStep === null || pointer === null) return '';
    const { x, y } = pointer;
    const rowPx = rowHeight();
    const row = shownStep.rows[Math.floor(y / rowPx)];
    const ms = ((x - LEFT) / (picture.clientWidth - LEFT - RIGHT)) * shownStep.lengthMs;
    const isOnCollectives = shownStep.rows.length <= MAX_TALL_ROWS && y % rowPx > COLLECTIVES_TOP;
    const span = row?.spans.find(
      ({ kind, beginMs, endMs }) =>
        (kind === 'bucket' || kind === 'other') === isOnCollectives && beginMs <= ms && ms <= endMs,
    );
    return row === undefined || span === undefined
      ? ''
      : ` · rank ${row.rank}: ${phaseWords(span.name)} ${milliseconds(span.endMs - span.beginMs)}`;
  };
  const updateCaption = (): void => {
    if (shownStep === null) return;
    const maxUncertaintyMs = shownStep.rows.reduce((largest, { uncertaintyMs }) => Math.max(largest, uncertaintyMs), 0);
    setText(
      caption,
      `Step ${integer(shownStep.step)}, ${milliseconds(shownStep.lengthMs)}, all workers on one clock (± ${milliseconds(maxUncertaintyMs)})${hoverText()}`,
    );
  };
  picture.addEventListener('pointermove', ({ offsetX: x, offsetY: y }) => {
    pointer = { x, y };
    updateCaption();
  });
  picture.addEventListener('pointerleave', () => {
    pointer = null;
    updateCaption();
  });
  const redraw = drawWhenVisible(picture, draw);
  return {
    show({ live }) {
      shownStep = live?.timeline ?? null;
      empty.hidden = shownStep !== null;
      for (const part of [caption, picture, legend, note, descriptions]) part.hidden = shownStep === null;
      if (shownStep === null) return;
      const drawn = new Set(shownStep.rows.flatMap(({ spans }) => spans.map(({ kind }) => kind)));
      const hidesBuckets = shownStep.rows.length > MAX_TALL_ROWS && drawn.has('bucket');
      if (hidesBuckets) drawn.delete('bucket');
      for (const { kind, item } of entries) item.hidden = !drawn.has(kind);
      const notes = [
        drawn.has('passes') ? 'Forward and backward are one bar on a GPU and in the deterministic mode.' : '',
        hidesBuckets ? `Gradient buckets are drawn for up to ${MAX_TALL_ROWS} ranks.` : '',
      ];
      setText(note, notes.join(' ').trim());
      picture.style.height = `${shownStep.rows.length * rowHeight() + BOTTOM}px`;
      picture.setAttribute(
        'aria-label',
        `The timeline of each worker in step ${shownStep.step}. The list after it gives the same in words.`,
      );
      descriptions.replaceChildren(
        ...shownStep.rows.slice(0, MAX_DESCRIBED_RANKS).map((row) => element('li', {}, describeRank(row))),
      );
      updateCaption();
      redraw();
    },
    repaint: draw,
  };
}

function describeRank({ rank, spans }: StepTimelineFacts['rows'][number]): string {
  const sums = KINDS.flatMap(([kind, name]) => {
    const ms = spans.reduce((sum, span) => sum + (span.kind === kind ? span.endMs - span.beginMs : 0), 0);
    return ms === 0 ? [] : [`${name} ${milliseconds(ms)}`];
  });
  return `Rank ${rank}: ${sums.join(', ')}.`;
}

/** Formats a tick in the unit of the whole axis, without trailing zeros. `THIN` is a narrow space. */
function tickText(ms: number, lengthMs: number): string {
  const [unit, name] = lengthMs >= 1_000 ? [1_000, 's'] : [1, 'ms'];
  return `${Number((ms / unit).toPrecision(3))}${THIN}${name}`;
}

/** Returns round tick times that are at least 90 pixels apart. */
function ticks(lengthMs: number, width: number): number[] {
  const minGapMs = (lengthMs * 90) / Math.max(90, width - LEFT - RIGHT);
  const power = 10 ** Math.floor(Math.log10(minGapMs));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((value) => value >= minGapMs) ?? 10 * power;
  return Array.from({ length: Math.floor(lengthMs / step) + 1 }, (_, index) => index * step);
}
