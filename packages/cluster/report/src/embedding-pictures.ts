import { counted } from '@circlet/common/format';
import type { Gallery, GalleryRow, ImageMap, ModelSummary, PairScores, Places } from '@circlet/common/internal';
import { galleryChart } from './chart/gallery-chart.ts';
import { type Line, lineChart } from './chart/line-chart.ts';
import { CHART_WIDTH, type Drawing, type Picture } from './chart/picture.ts';
import { sheetDefinition, tileOf } from './chart/tiles.ts';
import { markup } from './markup.ts';
import { figure, percent, score } from './numbers.ts';
import { type Palette, SERIES_STYLES } from './palette.ts';
import { rawPixelsOf } from './raw-pixels.ts';
import type { RunFacts } from './run-facts.ts';

/** The scores of a run's model and of raw pixels, on the same images. */
interface Scored<T> {
  readonly name: string;
  readonly scores: T;
  readonly rawPixels: T | null;
}

const MAP_PADDING = 16;

const MAP_HEIGHT = 560;

const AXIS_LABEL_SIZE = 14;

const THUMBNAIL_SIZE = 20;

/** Plots held-out results: the ROC and CMC curves of all runs, then each run's distributions, maps and retrievals. */
export function embeddingPictures(runs: readonly RunFacts[]): readonly Picture[] {
  const summarised = runs.flatMap(({ name, summary }) => (summary === null ? [] : [{ ...summary, name }]));
  const [first] = summarised;
  if (first === undefined) return [];
  const curves = [roc(summarised), ...cmc(runs.flatMap(cmcOf))];
  if (runs.length === 1) return [...curves, ...picturesOf(first, '')];
  // Figures are grouped by kind, so that those of different runs stand side by side.
  const picturesByKind = new Map<string, Picture[]>();
  runs.forEach(({ name: run, summary }, index) => {
    if (summary === null) return;
    // A run's name is untrusted text, so its files are named by number.
    const suffix = `-${index + 1}`;
    for (const picture of picturesOf(summary, suffix)) {
      const { name, title } = picture;
      const labelled = { ...picture, name: `${name}${suffix}`, title: `${title}: ${run}` };
      picturesByKind.set(name, [...(picturesByKind.get(name) ?? []), labelled]);
    }
  });
  return [...curves, ...[...picturesByKind.values()].flat()];
}

/** Plots one model's 2-D projections, retrievals and histograms. `suffix` makes its SVG IDs unique. */
function picturesOf({ scores, untrained, map, gallery }: ModelSummary, suffix: string): Picture[] {
  // Figures of equal height share a row, so the histograms, which have no partner, come last.
  return [
    ...projectionPictures(map, `map-sheet${suffix}`),
    ...(gallery === null ? [] : retrievalPictures(gallery, `gallery-sheet${suffix}`)),
    distributions(scores, untrained),
  ];
}

function roc(runs: readonly Scored<PairScores>[]): Picture {
  const lines = linesOf(runs, ({ roc: { falseAccept, trueAccept } }) => ({ x: falseAccept, y: trueAccept }));
  const x = { label: 'false accept rate', scale: 'log', format: formatPowerOfTen } as const;
  return {
    name: 'roc',
    title: 'ROC curve',
    summary: caption(runs, 'Area under the curve', ({ rocAuc }) => rocAuc),
    draw: (palette) => lineChart({ x, y: { label: 'true accept rate', domain: [0, 1] }, lines }, palette),
  };
}

/** A summary may cover only a sample, which scores higher. So a run that has scores shows their own CMC curve, or none. */
function cmcOf({ name, summary, scores, cmc: reported }: RunFacts): Scored<readonly number[]>[] {
  if (reported !== undefined && reported.scores.length > 0)
    return [{ name, scores: reported.scores, rawPixels: reported.rawPixels.length > 0 ? reported.rawPixels : null }];
  if (summary === null || (scores !== null && score(scores['recallAt1']) !== score(summary.scores.cmc[0]))) return [];
  return [{ name, scores: summary.scores.cmc, rawPixels: summary.rawPixels?.cmc ?? null }];
}

function cmc(runs: readonly Scored<readonly number[]>[]): Picture[] {
  if (runs.length === 0) return [];
  const lines = linesOf(runs, (fractions) => ({ x: fractions.map((_, index) => index + 1), y: fractions }));
  const draw: Picture['draw'] = (palette) =>
    lineChart({ x: { label: 'rank' }, y: { label: 'fraction of queries', domain: [0, 1] }, lines }, palette);
  const summary = caption(runs, 'At rank 10', (fractions) => fractions[9] ?? NaN);
  return [{ name: 'cmc', title: 'CMC curve: queries with a match in the top k', summary, draw }];
}

/** Returns a line for each run and for the raw-pixel baseline. `recall`, `loss` and `muted` name palette colors. */
function linesOf<T>(runs: readonly Scored<T>[], select: (scores: T) => Pick<Line, 'x' | 'y'>): Line[] {
  const models = runs.map(({ name, scores }, index): Line => {
    const nameOrStyleOverride =
      runs.length === 1 ? { name: 'this model' } : SERIES_STYLES[index % SERIES_STYLES.length];
    return { name, colour: 'recall', dash: '', ...nameOrStyleOverride, ...select(scores) };
  });
  const rawPixels = rawPixelsOf(runs).map(({ name, scores }, index): Line => {
    return { name, colour: 'muted', dash: index === 0 ? '4 3' : `${4 * index} 3 1 3`, ...select(scores) };
  });
  return [...models, ...rawPixels];
}

function caption<T>(runs: readonly Scored<T>[], what: string, select: (scores: T) => number): string {
  const models = runs.map(({ name, scores }) => ({ scores, name: runs.length === 1 ? 'this model' : name }));
  return `${what}: ${[...models, ...rawPixelsOf(runs)].map(({ name, scores }) => `${name} ${score(select(scores))}`).join(', ')}.`;
}

/** Plots histograms of the cosines of same-class (s_p) and different-class (s_n) pairs, before and after training. */
function distributions(scores: PairScores, untrained: PairScores | null): Picture {
  const lines = ({ bins }: PairScores, when: string, dash: string): Line[] => [
    { name: `s_p ${when}`, colour: 'recall', dash, ...binned(bins.positive) },
    { name: `s_n ${when}`, colour: 'loss', dash, ...binned(bins.negative) },
  ];
  const all = [
    ...lines(scores, 'after training', ''),
    ...(untrained === null ? [] : lines(untrained, 'before training', '4 3')),
  ];
  const means = ({ bins }: PairScores): string =>
    `s_p ${score(meanOf(bins.positive))}, s_n ${score(meanOf(bins.negative))}`;
  return {
    name: 'distributions',
    title: 'Pair similarities before and after training',
    summary:
      `Means after training: ${means(scores)}${untrained === null ? '' : `; before: ${means(untrained)}`}. ` +
      `The plot covers ${counted(scores.numPositive, 'pair')} of the same class and ${counted(scores.numNegative, 'pair')} of different classes.`,
    draw: (palette) =>
      lineChart(
        { x: { label: 'cosine' }, y: { label: 'fraction of pairs', format: formatPercentTick }, lines: all },
        palette,
      ),
  };
}

/** Places the values of a histogram over [−1, 1] at the centers of their bins. */
function binned(fractions: readonly number[]): { readonly x: readonly number[]; readonly y: readonly number[] } {
  const width = 2 / fractions.length;
  return { x: fractions.map((_, index) => -1 + (index + 0.5) * width), y: fractions };
}

function meanOf(fractions: readonly number[]): number {
  const { x } = binned(fractions);
  return fractions.reduce((sum, fraction, index) => sum + fraction * (x[index] ?? 0), 0);
}

/** Returns the PCA and UMAP plots of the held-out embeddings. */
function projectionPictures(map: ImageMap, sheetId: string): Picture[] {
  const numImages = map.classes.length;
  if (numImages === 0) return [];
  const sheet = sheetDefinition(sheetId, map.sheet, numImages);
  const shown =
    `The plot shows ${counted(numImages, 'image')} of ${counted(new Set(map.classes).size, 'class', 'classes')}, ` +
    'held out from training';
  const [first = 0, second = 0] = map.pca.shares;
  return [
    {
      name: 'pca',
      title: 'PCA of the embeddings',
      summary: `${shown}. The axes explain ${percent(first)} and ${percent(second)} of the variance.`,
      sheet,
      draw: (palette) => mapChart(map, map.pca, ['first component', 'second component'], sheet.id, palette),
    },
    {
      name: 'umap',
      title: 'UMAP of the embeddings',
      summary:
        `The plot shows the same ${counted(numImages, 'image')}. Neighbours stay close, ` +
        'but distances between far clusters have no meaning.',
      sheet,
      draw: (palette) => mapChart(map, map.umap, ['', ''], sheet.id, palette),
    },
  ];
}

/** `sheet` is a sprite sheet with one tile for each query and neighbor: those of `best`, then those of `worst`. */
function retrievalPictures({ sheet, best, worst }: Gallery, sheetId: string): Picture[] {
  const numTiles = (rows: readonly GalleryRow[]): number =>
    rows.reduce((sum, { neighbours }) => sum + 1 + neighbours.length, 0);
  const definition = sheetDefinition(sheetId, sheet, numTiles(best) + numTiles(worst));
  const picture = (name: string, title: string, rows: Gallery['best'], firstTile: number, lead: string): Picture[] => {
    if (rows.length === 0) return [];
    const summary =
      `${lead}. Each row shows a query and its nearest neighbours with their cosine similarities: ` +
      `${rows.map((row) => row.name).join(', ')}.`;
    const draw: Picture['draw'] = (palette) => galleryChart(rows, sheet, firstTile, definition.id, palette);
    return [{ name, title, summary, sheet: definition, draw }];
  };
  return [
    ...picture('best', 'Best retrievals', best, 0, 'These queries are right by the widest margin'),
    ...picture('worst', 'Worst retrievals', worst, numTiles(best), 'These queries are wrong by the widest margin'),
  ];
}

function formatPowerOfTen(value: number): string {
  const power = Math.log10(value);
  return value < 1 && Number.isInteger(power) ? `1e${power}` : figure(value);
}

function formatPercentTick(fraction: number): string {
  return `${Number((100 * fraction).toPrecision(2))} %`;
}

/** Draws a 2D projection of embeddings, with a thumbnail at each point. `id` names the thumbnails' sprite sheet. */
function mapChart(
  { classes, sheet }: ImageMap,
  points: Places,
  labels: readonly [x: string, y: string],
  id: string,
  palette: Palette,
): Drawing {
  const x = minMaxScaled(points.x, MAP_PADDING + AXIS_LABEL_SIZE, CHART_WIDTH - MAP_PADDING - THUMBNAIL_SIZE);
  // The y axis points upward.
  const y = minMaxScaled(points.y, MAP_HEIGHT - MAP_PADDING - THUMBNAIL_SIZE - AXIS_LABEL_SIZE, MAP_PADDING);
  const tiles = classes.map((name, index) =>
    tileOf(id, sheet, index, { x: x[index] ?? 0, y: y[index] ?? 0, side: THUMBNAIL_SIZE, name }),
  );
  // The drawing consists of a frame, the thumbnails and the two axis titles.
  const content = markup`<rect x="0.5" y="0.5" width="${CHART_WIDTH - 1}" height="${MAP_HEIGHT - 1}" rx="8" fill="none" stroke="${palette('hairline')}"/>${tiles}<g font-size="11.5" fill="${palette('muted')}"><text x="${CHART_WIDTH / 2}" y="${MAP_HEIGHT - 7}" text-anchor="middle">${labels[0]}</text><text transform="translate(14 ${MAP_HEIGHT / 2}) rotate(-90)" text-anchor="middle">${labels[1]}</text></g>`;
  return { width: CHART_WIDTH, height: MAP_HEIGHT, content };
}

function minMaxScaled(values: readonly number[], from: number, to: number): readonly number[] {
  const min = values.reduce((a, b) => Math.min(a, b), Infinity);
  const max = values.reduce((a, b) => Math.max(a, b), -Infinity);
  const span = max - min;
  return values.map((value) => (span > 0 ? from + ((value - min) / span) * (to - from) : (from + to) / 2));
}
