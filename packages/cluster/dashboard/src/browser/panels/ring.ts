import type { EdgeFacts, WorkerFacts, WorkerState } from '../../feed/messages.ts';
import { byId, element, setAttribute, setText, shape } from '../element.ts';
import type { PageState } from '../page-state.ts';
import { bytes, percent, plural } from '../format.ts';

/** The drawing's width in pixels. */
const SIZE = 320;
/** The drawing's height divided by its width. */
const ASPECT = 0.94;
const MIDDLE = SIZE / 2;
/** Above this many ranks, their numbers would overlap and are left out. */
const MAX_NUMBERED_RANKS = 24;
/** Above this many ranks, the links have no room for their throughput labels. */
const MAX_LABELLED_RANKS = 6;
/** This many of the slowest links are listed below a ring without labels. */
const NUM_LISTED_LINKS = 3;
/** In a crowded ring, the mark beside the slowest link spans this angle. */
const MARK_ANGLE = Math.PI / 24;
const CENTERED = { 'text-anchor': 'middle', 'dominant-baseline': 'middle' };

/** Draws the all-reduce ring, with the throughput of each link and the link that the ranks wait for. */
export function ring(): (page: PageState) => void {
  const caption = element('p', { class: 'aside' });
  const root = element('div', { class: 'ring', role: 'img' });
  const lines = Array.from({ length: NUM_LISTED_LINKS }, () => element('li'));
  const slow = element('div', { class: 'aside' }, 'Slowest links:', element('ul', { class: 'edges' }, ...lines));
  byId('ring').append(caption, root, slow);
  let drawnKey = '';
  return ({ live }) => {
    if (live === null) return;
    const ranks = live.workers.filter(({ rank, state }) => rank >= 0 && state !== 'lost' && state !== 'waiting');
    const lost = live.workers.filter(({ state }) => state === 'lost');
    const slowest = live.edges.find(({ isSlow }) => isSlow) ?? null;
    const summary = captionOf(ranks.length, lost, live.edges, slowest);
    setText(caption, summary);
    setAttribute(root, 'aria-label', `The all-reduce ring of the workers. ${summary}`);
    slow.hidden =
      ranks.length <= MAX_LABELLED_RANKS || live.edges.every(({ bytesPerSecond }) => bytesPerSecond === null);
    if (!slow.hidden)
      slowestFirst(live.edges).forEach((edge, index) => setText(lines[index] as Element, edgeText(edge)));
    const isNumbered = ranks.length <= MAX_NUMBERED_RANKS;
    // The title is both the tooltip and the description for screen readers.
    setAttribute(root, 'title', isNumbered ? live.edges.map(edgeText).join('\n') : '');
    // The ring is redrawn only if something visible has changed. A large ring shows no throughputs.
    const key = JSON.stringify([
      ranks.map(({ rank, state }) => [rank, state]),
      isNumbered ? live.edges : slowest?.from,
    ]);
    if (key === drawnKey) return;
    drawnKey = key;
    root.replaceChildren(drawRing(ranks, live.edges, slowest));
  };
}

function captionOf(
  numRanks: number,
  lost: readonly WorkerFacts[],
  edges: readonly EdgeFacts[],
  slowest: EdgeFacts | null,
): string {
  if (numRanks === 0) return 'No process group has formed yet.';
  if (numRanks === 1) return 'There is one worker, so no all-reduce is needed.';
  const rates = edges.flatMap(({ bytesPerSecond }) => (bytesPerSecond === null ? [] : [bytesPerSecond]));
  const carried =
    rates.length === 0 ? '' : ` Each link carries ${bytes(rates.reduce((a, b) => a + b, 0) / rates.length)}/s.`;
  const gone = lost.length === 0 ? '' : ` ${plural(lost.length, 'worker')} lost.`;
  const slow = slowest === null ? '' : ` The slowest link is ${edgeText(slowest)}.`;
  return `${plural(numRanks, 'worker')}.${carried}${gone}${slow}`;
}

/** Returns the slowest links: the one flagged as slow, then by waiting time, by busy time and by lowest throughput. */
function slowestFirst(edges: readonly EdgeFacts[]): EdgeFacts[] {
  return edges
    .toSorted(
      (a, b) =>
        Number(b.isSlow) - Number(a.isSlow) ||
        b.waiting - a.waiting ||
        b.busy - a.busy ||
        (a.bytesPerSecond ?? Infinity) - (b.bytesPerSecond ?? Infinity),
    )
    .slice(0, NUM_LISTED_LINKS);
}

function edgeText(edge: EdgeFacts): string {
  return `${edge.from} → ${edge.to}: ${edgeLabels(edge).join(', ')} of the time`;
}

/** `busy` is the fraction of time with data in flight, and `waiting` that in which the receiver waited for the link. */
function edgeLabels({ bytesPerSecond, busy, waiting }: EdgeFacts): string[] {
  return [
    ...(bytesPerSecond === null ? [] : [`${bytes(bytesPerSecond)}/s`]),
    ...(busy === 0 ? [] : [`busy ${percent(busy)}`]),
    `waiting ${percent(waiting)}`,
  ];
}

interface Layout {
  readonly numRanks: number;
  readonly isNumbered: boolean;
  readonly radius: number;
  readonly nodeRadius: number;
}

/** Draws the all-reduce ring, with a node for each rank and an arc for each network link to the next rank. */
function drawRing(
  ranks: readonly WorkerFacts[],
  edges: readonly EdgeFacts[],
  slowest: EdgeFacts | null,
): SVGSVGElement {
  const svg = shape('svg', { viewBox: `0 0 ${SIZE} ${SIZE * ASPECT}`, 'aria-hidden': 'true' });
  const isNumbered = ranks.length <= MAX_NUMBERED_RANKS;
  const radius = isNumbered ? 112 : 128;
  // Neighbouring nodes would touch at a radius of about π · radius / ranks, so they stay smaller than that.
  const nodeRadius = isNumbered
    ? Math.min(19, (radius * Math.PI) / ranks.length / 1.35)
    : Math.max(1.5, (radius * 2) / ranks.length);
  const layout = { numRanks: ranks.length, isNumbered, radius, nodeRadius };
  const maxRate = edges.reduce((largest, { bytesPerSecond }) => Math.max(largest, bytesPerSecond ?? 0), 0);
  for (const edge of edges) svg.append(...drawLink(layout, edge, maxRate, edge === slowest));
  svg.append(...drawNodes(layout, ranks));
  if (isNumbered) return svg;
  svg.append(shape('text', { x: MIDDLE, y: MIDDLE * ASPECT, 'text-anchor': 'middle' }, plural(ranks.length, 'worker')));
  if (slowest !== null) svg.append(...drawSlowestMark(layout, slowest));
  return svg;
}

/** Draws a link as an arc. In a numbered ring it is an arrow, whose width shows the throughput. */
function drawLink(layout: Layout, edge: EdgeFacts, maxRate: number, isSlowest: boolean): Element[] {
  const { numRanks, isNumbered, radius, nodeRadius } = layout;
  // A length along the ring divided by `radius` is an angle. Arcs leave 5 pixels to a node, and 7 for an arrowhead.
  const gapAngle = (nodeRadius + 5) / radius;
  const begin = angleOf(edge.from, numRanks) + gapAngle;
  const end = angleOf(edge.from + 1, numRanks) - gapAngle - (isNumbered ? 7 / radius : 0);
  if (end <= begin) return [];
  const relativeRate = maxRate === 0 ? 0 : (edge.bytesPerSecond ?? 0) / maxRate;
  const width = isNumbered ? 1.5 + 3 * relativeRate : 1.5;
  const arc = shape('path', {
    class: isSlowest ? 'edge slowest' : 'edge',
    d: arcPath(begin, end, radius),
    'stroke-width': (isSlowest ? width + 1.5 : width).toFixed(1),
  });
  if (!isNumbered) return [arc];
  const head = shape('path', { class: isSlowest ? 'head slowest' : 'head', d: arrowheadPath(end, radius, width) });
  if (!isSlowest && numRanks > MAX_LABELLED_RANKS) return [arc, head];
  const [x, y] = pointAt((begin + end) / 2, radius - 34);
  const lines = edgeLabels(edge);
  const spans = lines.map((line, index) => shape('tspan', { x, y: y + 13 * (index - (lines.length - 1) / 2) }, line));
  return [arc, head, shape('text', { class: isSlowest ? 'small slow' : 'small', ...CENTERED }, ...spans)];
}

function drawNodes({ numRanks, isNumbered, radius, nodeRadius }: Layout, ranks: readonly WorkerFacts[]): Element[] {
  const r = nodeRadius.toFixed(1);
  const nodes = ranks.map(({ rank, state }) => {
    const [x, y] = pointAt(angleOf(rank, numRanks), radius);
    return { rank, state, x: x.toFixed(1), y: y.toFixed(1) };
  });
  if (isNumbered) {
    return nodes.flatMap(({ rank, state, x, y }) => [
      shape('circle', { class: 'node', 'data-state': state, cx: x, cy: y, r }),
      shape('text', { x, y: (Number(y) + 0.5).toFixed(1), ...CENTERED, 'dominant-baseline': 'central' }, String(rank)),
    ]);
  }
  // Many elements are slow to lay out, so the ranks of one state share a path. Each is a dot of two half circles.
  const halfCircle = `a${r} ${r} 0 1 1`;
  // In SVG's relative commands, `m` moves from the centre to the right edge, and the arcs (`a`) go left and back.
  const dot = `m${r} 0${halfCircle} ${-2 * Number(r)} 0${halfCircle} ${2 * Number(r)} 0`;
  const paths = new Map<WorkerState, string>();
  for (const { state, x, y } of nodes) paths.set(state, `${paths.get(state) ?? ''}M${x} ${y}${dot}`);
  return [...paths].map(([state, d]) => shape('path', { class: 'node', 'data-state': state, d }));
}

/** A crowded ring has little room for arcs, so its slowest link gets a mark outside the ring and a label inside. */
function drawSlowestMark({ numRanks, radius }: Layout, { from, to }: EdgeFacts): Element[] {
  const middle = angleOf(from + 0.5, numRanks);
  const d = arcPath(middle - MARK_ANGLE / 2, middle + MARK_ANGLE / 2, radius + 9);
  const [x, y] = pointAt(middle, radius - 30);
  return [
    shape('path', { class: 'edge slowest', d, 'stroke-width': 6 }),
    shape('text', { class: 'small slow', x, y, ...CENTERED }, `${from} → ${to}`),
  ];
}

function arcPath(beginAngle: number, endAngle: number, radius: number): string {
  const [x1, y1] = pointAt(beginAngle, radius);
  const [x2, y2] = pointAt(endAngle, radius);
  const largeArc = endAngle - beginAngle > Math.PI ? 1 : 0;
  return `M${x1.toFixed(1)} ${y1.toFixed(1)}A${radius} ${radius} 0 ${largeArc} 1 ${x2.toFixed(1)} ${y2.toFixed(1)}`;
}

function arrowheadPath(angle: number, radius: number, lineWidth: number): string {
  const size = 5 + lineWidth * 0.6;
  const [tipX, tipY] = pointAt(angle + (size * 1.3) / radius, radius);
  const [leftX, leftY] = pointAt(angle - 1 / radius, radius - size);
  const [rightX, rightY] = pointAt(angle - 1 / radius, radius + size);
  return `M${tipX} ${tipY}L${leftX} ${leftY}L${rightX} ${rightY}Z`;
}

/** Rank 0 is at the top, and the others follow clockwise. */
function angleOf(rank: number, numRanks: number): number {
  return (2 * Math.PI * rank) / Math.max(1, numRanks) - Math.PI / 2;
}

function pointAt(angle: number, radius: number): readonly [x: number, y: number] {
  return [MIDDLE + radius * Math.cos(angle), MIDDLE * ASPECT + radius * Math.sin(angle)];
}
