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

/** Draws the all-reduce ring, with the throughput of each link (edge) and the link that the ranks wait for. */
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

/** Draws the all-reduce ring, with a node for each rank and an arc for each network link (edge) to the next rank. */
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
  const angle = (rank: number): number => (2 * Math.PI * rank) / Math.max(1, ranks.length) - Math.PI / 2;
  /** Converts polar coordinates around the ring's centre to x and y. */
  const pointAt = (a: number, r: number): readonly [number, number] => [
    MIDDLE + r * Math.cos(a),
    MIDDLE * ASPECT + r * Math.sin(a),
  ];
  const maxRate = edges.reduce((largest, { bytesPerSecond }) => Math.max(largest, bytesPerSecond ?? 0), 0);
  // A length along the ring divided by `radius` is an angle. Arcs leave 5 pixels to a node, and 7 for an arrowhead.
  const gapAngle = (nodeRadius + 5) / radius;
  for (const edge of edges) {
    const { from, bytesPerSecond } = edge;
    const begin = angle(from) + gapAngle;
    const end = angle(from + 1) - gapAngle - (isNumbered ? 7 / radius : 0);
    if (end <= begin) continue;
    const [x1, y1] = pointAt(begin, radius);
    const [x2, y2] = pointAt(end, radius);
    const isSlowest = edge === slowest;
    const width = isNumbered ? 1.5 + 3 * (maxRate === 0 ? 0 : (bytesPerSecond ?? 0) / maxRate) : 1.5;
    const largeArc = end - begin > Math.PI ? 1 : 0;
    svg.append(
      shape('path', {
        class: isSlowest ? 'edge slowest' : 'edge',
        d: `M${x1.toFixed(1)} ${y1.toFixed(1)}A${radius} ${radius} 0 ${largeArc} 1 ${x2.toFixed(1)} ${y2.toFixed(1)}`,
        'stroke-width': (isSlowest ? width + 1.5 : width).toFixed(1),
      }),
    );
    if (!isNumbered) continue;
    // A triangle at the end of the arc is its arrowhead.
    const size = 5 + width * 0.6;
    const [tipX, tipY] = pointAt(end + (size * 1.3) / radius, radius);
    const [leftX, leftY] = pointAt(end - 1 / radius, radius - size);
    const [rightX, rightY] = pointAt(end - 1 / radius, radius + size);
    const d = `M${tipX} ${tipY}L${leftX} ${leftY}L${rightX} ${rightY}Z`;
    svg.append(shape('path', { class: isSlowest ? 'head slowest' : 'head', d }));
    if (isSlowest || ranks.length <= MAX_LABELLED_RANKS) {
      const [x, y] = pointAt((begin + end) / 2, radius - 34);
      const lines = edgeLabels(edge);
      const spans = lines.map((line, index) =>
        shape('tspan', { x, y: y + 13 * (index - (lines.length - 1) / 2) }, line),
      );
      svg.append(shape('text', { class: isSlowest ? 'small slow' : 'small', ...CENTERED }, ...spans));
    }
  }
  /** In a large ring, ranks with the same state share one path, because every element adds to the layout's cost. */
  const dots = new Map<WorkerState, string>();
  for (const { rank, state } of ranks) {
    const [x, y] = pointAt(angle(rank), radius).map((coordinate) => coordinate.toFixed(1)) as [string, string];
    const r = nodeRadius.toFixed(1);
    if (!isNumbered) {
      const halfCircle = `a${r} ${r} 0 1 1`;
      const dot = `M${x} ${y}m${r} 0${halfCircle} ${-2 * Number(r)} 0${halfCircle} ${2 * Number(r)} 0`;
      dots.set(state, `${dots.get(state) ?? ''}${dot}`);
      continue;
    }
    const label = { x, y: (Number(y) + 0.5).toFixed(1), ...CENTERED, 'dominant-baseline': 'central' };
    svg.append(
      shape('circle', { class: 'node', 'data-state': state, cx: x, cy: y, r }),
      shape('text', label, String(rank)),
    );
  }
  dots.forEach((d, state) => svg.append(shape('path', { class: 'node', 'data-state': state, d })));
  if (isNumbered) return svg;
  svg.append(shape('text', { x: MIDDLE, y: MIDDLE * ASPECT, 'text-anchor': 'middle' }, plural(ranks.length, 'worker')));
  if (slowest !== null) {
    // The dots touch each other, so the slowest link gets a mark outside the ring and a label inside.
    const middle = angle(slowest.from + 0.5);
    const [x1, y1] = pointAt(middle - MARK_ANGLE / 2, radius + 9);
    const [x2, y2] = pointAt(middle + MARK_ANGLE / 2, radius + 9);
    const [x, y] = pointAt(middle, radius - 30);
    const d = `M${x1.toFixed(1)} ${y1.toFixed(1)}A${radius + 9} ${radius + 9} 0 0 1 ${x2.toFixed(1)} ${y2.toFixed(1)}`;
    svg.append(
      shape('path', { class: 'edge slowest', d, 'stroke-width': 6 }),
      shape('text', { class: 'small slow', x, y, ...CENTERED }, `${slowest.from} → ${slowest.to}`),
    );
  }
  return svg;
}
