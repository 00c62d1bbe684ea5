import type { PairDensity } from '@circlet/dashboard';
import type { ControlBodies } from '@circlet/protocol';
import * as z from 'zod';
import { readJsonFile } from '../run-folder/json-file.ts';
import { MAX_PLOTS_BYTES } from './limits.ts';

/** The dashboard's plots that no other file of the run holds. */
export interface DashboardPlots {
  /** The 2D histograms of positive and negative similarities. */
  readonly densities: readonly PairDensity[];
  /** The retrieval gallery of the last evaluation, or null before the first. */
  readonly retrievals: ControlBodies['retrievals'] | null;
}

export const NO_PLOTS: DashboardPlots = { densities: [], retrievals: null };

export function formatPlots({ densities, retrievals }: DashboardPlots): string {
  return `${JSON.stringify({ format: 1, densities, retrievals })}\n`;
}

/** Reads and validates the saved plots. @throws UsageError */
export function readPlots(path: string): DashboardPlots {
  return readJsonFile(path, { what: "the dashboard's images", schema, maxBytes: MAX_PLOTS_BYTES });
}

const count = z.int().nonnegative();

/** A histogram has `bins` × `bins` one-byte `cells` over the cosines from `least` to 1, and counts `pairs` pairs. */
const density = z
  .object({
    step: count,
    pairs: count,
    between: z.string(),
    cells: z.base64(),
    bins: z.int().positive(),
    least: z.number().lt(1),
  })
  .refine(({ cells, bins }) => Buffer.from(cells, 'base64').length === bins ** 2, { message: 'not bins × bins cells' });

const neighbour = z.object({ name: z.string(), isRight: z.boolean(), cosine: z.number() });
const query = z.object({ name: z.string(), neighbours: z.array(neighbour) });

const schema = z.object({
  format: z.literal(1),
  densities: z.array(density),
  retrievals: z.object({ step: count, sheet: z.base64(), tile: count, queries: z.array(query) }).nullable(),
});
