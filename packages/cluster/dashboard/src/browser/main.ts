// This is the dashboard's entry point in the browser. It receives a training run's state from the coordinator, the
// process that supervises the workers, and redraws the panels that show the changed parts.
import type { FeedMessage } from '../feed/messages.ts';
import { pageColours } from './colours.ts';
import { connect, type LinkState } from './connection.ts';
import { byId, element, setAttribute, setText } from './element.ts';
import { isOver, pageState, type PageState, type Part } from './page-state.ts';
import { circle } from './panels/circle.ts';
import { controls, NOT_THE_TOKEN } from './panels/controls.ts';
import { curves } from './panels/curves.ts';
import { events } from './panels/events.ts';
import { gallery } from './panels/gallery.ts';
import { headline } from './panels/headline.ts';
import { ring } from './panels/ring.ts';
import { timeline } from './panels/timeline.ts';
import { workers } from './panels/workers.ts';
import { authorised, pageToken } from './token.ts';

/** The texts for the states of the connection. `locked` means that the page lacks a valid access token. */
const CONNECTION_TEXTS: Readonly<Record<LinkState | 'over', string>> = {
  connecting: 'connecting …',
  live: 'live',
  lost: 'connection lost, trying again …',
  locked: 'locked',
  over: 'the run has ended',
};

const page = pageState();
const token = pageToken(location, history, sessionStorage);
// Screen readers read out whatever is written to the element `spoken`.
const announce = (text: string): void => setText(byId('spoken'), text);
// The callback runs only when the theme changes, by which time `canvasPanels` below is defined.
const colours = pageColours(() => canvasPanels.forEach((one) => one.repaint()));
const plots = curves(colours, announce);
// This panel plots the density of same-class and different-class similarities, with Circle loss's decision boundary.
const similarityPlot = circle(colours);
const stepTimeline = timeline(colours);
const canvasPanels = [plots, similarityPlot, stepTimeline];
const fetchBlob = async (path: string): Promise<Blob> => {
  // Without its leading slash, the path is relative to the page.
  const response = await fetch(path.slice(1), { headers: authorised(token.value) });
  if (!response.ok) throw new Error(`${path} answered ${response.status}`);
  return await response.blob();
};
const buttons = controls(token, announce);

interface Panel {
  /** The parts of the run's state whose change redraws this panel. */
  readonly parts: readonly Part[];
  readonly show: () => void;
}

let isLost = false;
const panel = (parts: readonly Part[], show: (state: PageState) => void): Panel => ({ parts, show: () => show(page) });
// `rawPixels` is the baseline Recall@1 without a network. `ring` draws the all-reduce ring, whose links are `edges`.
const panels: readonly Panel[] = [
  panel(
    ['run', 'status', 'workers', 'steps', 'scores', 'rawPixels', 'leftOutQueries'],
    headline(() => isLost),
  ),
  panel(['run', 'status'], buttons.show),
  panel(['steps', 'scores', 'verifications', 'markers', 'rawPixels', 'run'], plots.show),
  panel(['workers'], workers(buttons.drain)),
  panel(['densities', 'boundary'], similarityPlot.show),
  panel(['edges', 'workers'], ring()),
  panel(['timeline'], stepTimeline.show),
  panel(['gallery'], gallery(fetchBlob)),
  panel(['events'], events()),
  panel(['run'], footer()),
];

/** Outdated panels are redrawn together before the next frame, and never while the tab is hidden. */
const stale = new Set<Panel>();
const draw = (): void => {
  stale.forEach(({ show }) => show());
  stale.clear();
};
const scheduleRedraw = (parts: readonly Part[]): void => {
  if (stale.size === 0) requestAnimationFrame(draw);
  panels.filter((one) => one.parts.some((part) => parts.includes(part))).forEach((one) => stale.add(one));
};

/** The start time of the coordinator that this page first connected to. */
let sinceMs: number | null = null;
const onMessage = (message: FeedMessage): void => {
  if (message.type === 'hello') {
    sinceMs ??= message.sinceMs;
    // A new coordinator may serve another run or another version of this page, so the page reloads.
    if (sinceMs !== message.sinceMs) return location.reload();
  }
  scheduleRedraw(page.apply(message));
};

/** Returns the advice for a lost coordinator. It is built here, because the page can no longer ask for it. */
const failoverAdvice = (): string => {
  const run = page.live?.run ?? null;
  return run === null
    ? ''
    : 'The workers keep training for a while. If the coordinator was killed, replace it on its host: ' +
        `circlet take-over ${run.folder}`;
};

const link = byId('link');
const connection = connect({
  token: () => token.value,
  onMessage,
  onLink(linkState, tokenFile = '') {
    // The coordinator exits when its run ends, so a lost connection is expected then.
    const hasEnded = page.live !== null && isOver(page.live.status.phase);
    const state = linkState === 'lost' && hasEnded ? 'over' : linkState;
    setText(link, CONNECTION_TEXTS[state]);
    setAttribute(link, 'data-state', state);
    // The element `rescue` tells the user how to replace a lost coordinator.
    setText(byId('rescue'), state === 'lost' ? failoverAdvice() : '');
    if (isLost !== (state === 'lost')) scheduleRedraw(['status']);
    isLost = state === 'lost';
    document.documentElement.classList.toggle('is-stale', isLost);
    if (state !== 'locked') return;
    const problem = token.value === null ? '' : NOT_THE_TOKEN;
    token.set(null);
    buttons.unlock(problem, tokenFile, () => connection.reconnect());
  },
});

/** Shows the run's folder and the address of its Prometheus metrics. */
function footer(): (page: PageState) => void {
  const root = byId('foot');
  return ({ live }) => {
    const run = live?.run ?? null;
    if (run === null) return;
    root.replaceChildren(
      element('p', {}, 'The run is saved in ', element('code', {}, run.folder)),
      element('p', {}, 'Prometheus metrics are at ', element('code', {}, run.metrics)),
    );
  };
}
