import { setImmediate as nextTurn } from 'node:timers/promises';
import type { DistinctImages } from '@circlet/data/copies';
import { queryCoverage } from '@circlet/data/internal';
import {
  evaluateRetrieval,
  EvaluationInputError,
  type RetrievalOptions,
  type RetrievalScores,
} from '@circlet/evaluation';
import type { Embedded } from '../embed/embed-items.ts';
import { embeddedRows, retrievalInput, type ScoredDataset } from './match-rules.ts';
import { engineSimilarity } from './similarity.ts';

/** Drops the rows of the copies, which must not be scored. */
export function withoutCopies(embedded: Embedded, { leftOut }: DistinctImages): Embedded {
  const { embeddings_ND, items_N } = embedded;
  const rows = [...items_N.keys()].filter((row) => !leftOut.has(items_N[row] as number));
  return rows.length === items_N.length
    ? embedded
    : embeddedRows(embedded, embeddings_ND.length / items_N.length, rows);
}

/** Computes the scores by which a run chooses or reports its model. @throws EvaluationError if they miss most queries */
export async function scoreUnseen(...args: Parameters<typeof scoreRetrieval>): Promise<RetrievalScores> {
  const [dataset, { items_N }] = args;
  const { problem } = queryCoverage(dataset, items_N);
  if (problem !== null) throw new EvaluationInputError(problem);
  const scores = await scoreRetrieval(...args);
  // The labels do not show the queries whose only match is their own copy.
  if (dataset.copyOf === undefined || scores.numLoneQueries <= scores.numQueries) return scores;
  throw new EvaluationInputError(
    `${scores.numLoneQueries} queries of ${dataset.name} have no match but their own copies. Add other images of their classes to the gallery`,
  );
}

/** Computes the retrieval metrics of held-out images, by their data set's match rules. */
export async function scoreRetrieval(
  dataset: ScoredDataset,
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
