/** The dashboard of a run. The coordinator sends it the messages of `messages.ts`, and serves its `pageFiles`. */
export * from './feed/messages.ts';
export { keptEvents } from './feed/events.ts';
export { changedRows } from './feed/changed-rows.ts';
export { withDensity } from './feed/densities.ts';
export { phaseWords } from './feed/phase-words.ts';
export { shortColumns, shortened } from './feed/short-numbers.ts';
export { type Columns, type Row, type SeriesData, thinnedSeries } from './feed/thinned-series.ts';

/** The folder with `index.html` and what it loads. */
export const pageFiles: URL = new URL('../dist/page/', import.meta.url);

/** The style sheet with the light and dark colours, which the HTML report shares. */
export const colourFile: URL = new URL('../static/colours.css', import.meta.url);
