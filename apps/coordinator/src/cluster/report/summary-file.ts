import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { locateModel } from '@circlet/checkpoint/internal';
import type { GalleryRow, ModelSummary, PairScores } from '@circlet/report';
import * as z from 'zod';
import { readJsonFile } from '../run-folder/json-file.ts';
import { MAX_SUMMARY_BYTES } from '../run-folder/limits.ts';

/** This file holds the ROC curve, 2-D embedding map and retrieval examples of a training run's held-out images. */
export const SUMMARY_FILE = 'summary.json';

/**
 * Returns whether a run has a model whose summary is missing, is older than the model, has an earlier format, or lacks images that may now
 * be readable. The times are those of the last status change, because a model that was moved here keeps its
 * modification time.
 */
export function lacksSummary(folder: string): boolean {
  const [model, summary] = [locateModel(folder).path, join(folder, SUMMARY_FILE)];
  if (!existsSync(model)) return false;
  if (!existsSync(summary) || statSync(summary).ctimeMs < statSync(model).ctimeMs) return true;
  const { format, lacksImages = false, unreadFiles = [] } = readSummary(folder) ?? {};
  return format === 1 || (lacksImages && (unreadFiles.length === 0 || unreadFiles.some(isReadable)));
}

function isReadable(path: string): boolean {
  try {
    return statSync(path).isFile() && readFileSync(path).length > 0;
  } catch {
    return false;
  }
}

/** Format 1 ignores cameras and queries. */
type StoredSummary = ModelSummary & { readonly format: 1 | 2 };

/** Reads a run's summary, or returns null if it has none. @throws UsageError when it is invalid */
export function readSummary(folder: string): StoredSummary | null {
  const path = join(folder, SUMMARY_FILE);
  if (!existsSync(path)) return null;
  const remedy = 'delete the file to regenerate it';
  return readJsonFile(path, { what: 'the summary of a model', maxBytes: MAX_SUMMARY_BYTES, schema, remedy });
}

const number = z.number();
const numbers = z.array(number);
const count = z.int().nonnegative();
// A sheet is one JPEG with a grid of thumbnails, each `tile` pixels wide.
const sheet = z.object({
  jpeg: z.string(),
  tile: z.int().positive(),
  columns: z.int().positive(),
  aspect: z.number().positive().optional(),
});
const coordinates = { x: numbers, y: numbers };

// In these schemas, `...{ }` only keeps related fields on one line.
const scores: z.ZodType<PairScores> = z.object({
  ...{ rocAuc: number, equalErrorRate: number, numPositive: count, numNegative: count },
  roc: z.object({ falseAccept: numbers, trueAccept: numbers }),
  tarAtFar: z.array(z.object({ far: number, tar: number, resolvable: z.boolean() })),
  cmc: numbers,
  bins: z.object({ positive: numbers, negative: numbers }),
  conventions: z.array(z.string()),
});

const rows: z.ZodType<GalleryRow[]> = z.array(
  z.object({
    name: z.string(),
    // The cosine of the query's nearest match minus that of its nearest non-match.
    margin: number,
    neighbours: z.array(z.object({ name: z.string(), isRight: z.boolean(), cosine: number })),
  }),
);

const schema: z.ZodType<StoredSummary> = z.object({
  format: z.literal([1, 2]),
  lacksImages: z.boolean().optional(),
  unreadFiles: z.array(z.string()).optional(),
  // `images` were sampled out of `ofImages`. `untrained` and `rawPixels` are the scores of two baselines.
  ...{ images: count, ofImages: count, classes: count },
  ...{ scores, untrained: scores.nullable(), rawPixels: scores.nullable() },
  map: z.object({
    ...{ classes: z.array(z.string()), sheet, umap: z.object(coordinates) },
    pca: z.object({ ...coordinates, shares: numbers }),
  }),
  gallery: z.object({ sheet, best: rows, worst: rows }).nullable(),
});
