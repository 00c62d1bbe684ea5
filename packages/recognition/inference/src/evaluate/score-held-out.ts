import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ImageDataset } from '@circlet/data';
import type { DistinctImages } from '@circlet/data/copies';
import { evaluateRetrieval, type RetrievalOptions, type RetrievalScores } from '@circlet/evaluation';
import type { Embedded } from '../embed/embed-items.ts';
import { embeddedRows, retrievalInput } from './match-rules.ts';
import { engineSimilarity } from './similarity.ts';

/** Drops the rows of the copies, which must not be scored. */
export function withoutCopies(embedded: Embedded, { leftOut }: DistinctImages): Embedded {
  const { embeddings_ND, items_N } = embedded;
  const rows = [...items_N.keys()].filter((row) => !leftOut.has(items_N[row] as number));
  return rows.length === items_N.length
    ? embedded
    : embeddedRows(embedded, embeddings_ND.length / items_N.length, rows);
}

/** Computes the retrieval metrics of held-out images, by their data set's match rules. */
export async function scoreUnseen(
  dataset: ImageDataset,
  embedded: Embedded,
  dimension: number,
  options: Pick<RetrievalOptions, 'ks' | 'onShare'> = {},
): Promise<RetrievalScores> {
  using onEngine = engineSimilarity();
  // The turn of the event loop lets heartbeats and a request to stop through.
  const similarityBlock: NonNullable<RetrievalOptions['similarityBlock']> = async (...block) => {
    await nextTurn();
    return await onEngine(...block);
  };
  return await evaluateRetrieval({ ...retrievalInput(dataset, embedded, dimension), similarityBlock, ...options });
}
