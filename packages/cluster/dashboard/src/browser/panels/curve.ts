import type uPlot from 'uplot';
import { element, setText } from '../element.ts';
import { drawWhenVisible } from '../draw-when-visible.ts';
import { integer } from '../format.ts';
import { columnsOf, createPlot, type CurveData, type CurveOptions, sizeOf } from './curve-plot.ts';

export interface Curve {
  readonly root: HTMLElement;
  show(data: CurveData): void;
  /** Redraws the curve after the theme has changed. */
  repaint(): void;
}

/** Creates a card with one metric over steps, a cursor for mouse and keys, and markers where the workers changed. */
export function curve(options: CurveOptions): Curve {
  const { title, colour, format, hasPoints = false, hasBand = false, announce } = options;
  const valueLabel = element('span', { class: 'now' });
  const stepLabel = element('span', { class: 'at' });
  const container = element('div', { class: 'plot', tabindex: 0, role: 'img' });
  const empty = element('p', { class: 'empty' }, options.empty);
  const caption = element('figcaption', {}, element('h2', {}, title), stepLabel, valueLabel);
  const root = element('figure', { class: 'card curve', 'data-curve': colour }, caption, container, empty);
  let drawn: CurveData = { steps: [], values: [], markers: [], span: [0, 1] };
  /** This is ahead of `drawn` while the card is out of view, or the change is too small to see. */
  let latest = drawn;
  let plot: uPlot | null = null;
  let lastValue = NaN;

  const updateReadout = (): void => {
    const index = plot?.cursor.idx ?? drawn.values.length - 1;
    const isAtCursor = plot?.cursor.idx !== null && plot?.cursor.idx !== undefined;
    setText(valueLabel, isAtCursor ? format(drawn.values[index] ?? NaN) : format(lastValue));
    const step = drawn.steps[index];
    setText(stepLabel, isAtCursor && step !== undefined ? `step ${integer(step)}${nearbyMarkerText(drawn, step)}` : '');
  };
  const newPlot = (): uPlot => createPlot(container, options, () => drawn, updateReadout);
  new ResizeObserver(() => {
    const size = sizeOf(container);
    if (plot === null || container.clientWidth === 0) return;
    if (plot.width !== size.width || plot.height !== size.height) plot.setSize(size);
  }).observe(container);
  container.addEventListener('keydown', (event) => {
    const last = drawn.steps.length - 1;
    if (plot === null || last < 0) return;
    const from = plot.cursor.idx ?? last;
    const stride = Math.max(1, Math.round(last / 50));
    // `next` is the cursor's new index, null to hide the cursor, or undefined for any other key.
    const next = { ArrowLeft: from - stride, ArrowRight: from + stride, Home: 0, End: last, Escape: null }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    // A position outside the plot hides the cursor.
    if (next === null) return plot.setCursor({ left: -10, top: -10 });
    const index = Math.min(last, Math.max(0, next));
    plot.setCursor({ left: plot.valToPos(drawn.steps[index] as number, 'x'), top: 10 });
    updateReadout();
    announce(`${title}: ${format(drawn.values[index] ?? NaN)} at step ${drawn.steps[index]}`);
  });
  const draw = drawWhenVisible(container, () => {
    drawn = copied(latest);
    if (plot === null) plot = newPlot();
    else plot.setData(columnsOf(drawn, hasBand));
  });
  return {
    root,
    show(next) {
      const isEmpty = next.steps.length === 0;
      root.classList.toggle('is-empty', isEmpty);
      if (isEmpty) return;
      lastValue = next.values.at(-1) ?? NaN;
      latest = next;
      if (plot === null || !looksUnchanged(plot, drawn, next, hasPoints)) {
        container.setAttribute(
          'aria-label',
          `${title} over ${integer(next.steps.at(-1) ?? 0)} steps: first ${format(next.values[0] ?? NaN)}, now ${format(lastValue)}. Arrow keys read other steps.`,
        );
        draw();
      }
      updateReadout();
    },
    repaint() {
      plot?.destroy();
      plot = drawn.steps.length === 0 ? null : newPlot();
    },
  };
}

/** Copies the arrays, because the series keeps growing after it was drawn. */
function copied(data: CurveData): CurveData {
  const { steps, values, least: minima = [], most: maxima = [] } = data;
  return { ...data, steps: [...steps], values: [...values], least: [...minima], most: [...maxima] };
}

function nearbyMarkerText(data: CurveData, step: number): string {
  const reach = (data.steps.at(-1) ?? 0) / 100;
  const near = data.markers.find((marker) => Math.abs(marker.step - step) <= reach);
  return near === undefined ? '' : ` · ${near.text}`;
}

/** Returns whether the new data would move nothing by a whole pixel, as is usual for one more step of a long run. */
function looksUnchanged({ scales, width }: uPlot, drawn: CurveData, next: CurveData, hasPoints: boolean): boolean {
  const { markers, level: baseline, span, steps, values } = next;
  if (markers !== drawn.markers || baseline?.value !== drawn.level?.value) return false;
  const [step = NaN, value = NaN, drawnStep = NaN] = [steps.at(-1), values.at(-1), drawn.steps.at(-1)];
  const { x, y } = scales as Readonly<Record<'x' | 'y', { readonly min: number; readonly max: number }>>;
  const isWithinPixel = (a: number, b: number): boolean => Math.abs(a - b) < (x.max - x.min) / width;
  if (!isWithinPixel(span[0], drawn.span[0]) || !isWithinPixel(span[1], drawn.span[1])) return false;
  if (hasPoints) return steps.length === drawn.steps.length && step === drawnStep && value === drawn.values.at(-1);
  return isWithinPixel(step, drawnStep) && value >= y.min && value <= y.max;
}
