import type { Axis } from './axes.ts';
import { at } from './picture.ts';

interface Point {
  readonly x: number;
  readonly y: number;
}

/** A curve with a single point is drawn as a ring of this radius. */
const RING = 3;

/** Returns a curve's SVG path, whose size is bounded because it keeps only the extremes of each pixel column. */
export function line(xs: readonly number[], ys: readonly number[], x: Axis, y: Axis): string {
  const points = keepExtremes(toPoints(xs, ys, x, y));
  const [first] = points;
  if (points.length === 1 && first !== undefined) {
    return `M${at(first.x - RING)} ${at(first.y)}a${RING} ${RING} 0 1 0 ${2 * RING} 0a${RING} ${RING} 0 1 0 ${-2 * RING} 0`;
  }
  return points.map((point, index) => `${index === 0 ? 'M' : 'L'}${at(point.x)} ${at(point.y)}`).join('');
}

/** Returns the SVG path of the area between two curves, or an empty string if it has no area. */
export function band(xs: readonly number[], low: readonly number[], high: readonly number[], x: Axis, y: Axis): string {
  // In SVG, y grows downward.
  const above = outermost(toPoints(xs, high, x, y), 'min');
  const below = outermost(toPoints(xs, low, x, y), 'max').reverse();
  if (above.length < 2) return '';
  return `${[...above, ...below].map((point, index) => `${index === 0 ? 'M' : 'L'}${at(point.x)} ${at(point.y)}`).join('')}Z`;
}

function toPoints(xs: readonly number[], ys: readonly number[], x: Axis, y: Axis): Point[] {
  return xs
    .map((value, index) => ({ x: x(value), y: y(ys[index] ?? NaN) }))
    .filter((point) => Number.isFinite(point.x) && Number.isFinite(point.y));
}

function groupByPixelColumn(points: readonly Point[]): Point[][] {
  const found: Point[][] = [];
  for (const point of points) {
    const last = found.at(-1);
    if (last?.[0] !== undefined && Math.round(last[0].x) === Math.round(point.x)) last.push(point);
    else found.push([point]);
  }
  return found;
}

function keepExtremes(points: readonly Point[]): Point[] {
  return groupByPixelColumn(points).flatMap((column) => {
    if (column.length < 3) return column;
    const extremes = [argExtreme(column, 'min'), argExtreme(column, 'max')];
    const [first, second] = [Math.min(...extremes), Math.max(...extremes)];
    return first === second ? [column[first] as Point] : [column[first] as Point, column[second] as Point];
  });
}

/** Keeps the point with the smallest or largest y of each pixel column. */
function outermost(points: readonly Point[], extreme: 'min' | 'max'): Point[] {
  return groupByPixelColumn(points).map((column) => column[argExtreme(column, extreme)] as Point);
}

/** Returns the index of the first point with the smallest or largest y. */
function argExtreme(column: readonly Point[], extreme: 'min' | 'max'): number {
  const isBeyond = (a: Point, b: Point): boolean => (extreme === 'min' ? a.y < b.y : a.y > b.y);
  return column.reduce((best, point, index) => (isBeyond(point, column[best] as Point) ? index : best), 0);
}
