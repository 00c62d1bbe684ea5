import { svgFile } from './chart/svg.ts';
import { curvePictures } from './curve-pictures.ts';
import { embeddingPictures } from './embedding-pictures.ts';
import { reportPage } from './page/report-page.ts';
import { byScore } from './page/sweep-section.ts';
import { filePalette, SERIES_STYLES } from './palette.ts';
import type { RunFacts } from './run-facts.ts';
import { runLabels, sweptKeys } from './run-labels.ts';

export interface ComposeOptions {
  /** The style sheet with the dashboard's colors. */
  readonly styleSheet: string;
  /** The hourly price of one worker in any currency, or null if the user gave none. */
  readonly hourlyPrice: number | null;
  /** The page's footer, which names the program and the time. */
  readonly made: string;
}

export interface ComposedReport {
  /** A self-contained HTML page. */
  readonly page: string;
  /** The page's figures as standalone SVG files, in the light theme. */
  readonly pictures: readonly { readonly name: string; readonly svg: string }[];
}

/** A chart has distinct line styles for this many runs. */
export const MAX_COMPARED_RUNS: number = SERIES_STYLES.length;

/** Builds the report of one run, or of several. Its first table lists them all, and the rest shows the best `MAX_COMPARED_RUNS`. */
export function composeReport(allRuns: readonly RunFacts[], options: ComposeOptions): ComposedReport {
  const labels = runLabels(allRuns, sweptKeys(allRuns));
  const best = byScore(allRuns).slice(0, MAX_COMPARED_RUNS);
  const runs = allRuns.flatMap((run, index) => (best.includes(run) ? { ...run, name: labels[index] ?? run.name } : []));
  const curves = curvePictures(runs);
  const embeddings = embeddingPictures(runs);
  const palette = filePalette(options.styleSheet);
  return {
    page: reportPage(runs, { ...options, allRuns, curves, embeddings }),
    pictures: [...curves, ...embeddings].map((picture) => ({ name: picture.name, svg: svgFile(picture, palette) })),
  };
}
