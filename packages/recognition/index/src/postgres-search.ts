// Finds the nearest items in PostgreSQL. A small table is scanned. In a large one, pgvector's HNSW graph proposes
// candidates, which are then ranked exactly. pgvector's operator <#> is the negative dot product.
import type { Match } from './contract.ts';
import type { Row, Sql } from './postgres-connection.ts';
import { graphType, MAX_FLOAT16_DIMENSION } from './postgres-tables.ts';
import { parseItem, type StoreQuery } from './store.ts';

export const ITEM_COLUMNS = 'id, label, metadata, path, digest, region, former_label';
/** HNSW examines this many candidates for each query. pgvector's default of 40 misses too many neighbours. */
const EF_SEARCH = 200;
/** An index of at most this many items is searched exactly. */
const MAX_SCANNED_ITEMS = 2000;
/** A search compares the near-copies of at least this many of the graph's items. */
const MIN_ORIGINALS = 40;

interface SearchedTable {
  /** The table's name. */
  readonly items: string;
  readonly count: number;
  readonly dimension: number;
  /** Whether pgvector can continue a search whose filter has left too few rows. */
  readonly hasIterativeScan: boolean;
}

/** Returns the `k` nearest items of each query, nearest first. */
export async function findNearest(
  sql: Sql,
  table: SearchedTable,
  queries: readonly StoreQuery[],
  k: number,
): Promise<Match[][]> {
  const { items, count, dimension, hasIterativeScan } = table;
  const usesGraph = count > MAX_SCANNED_ITEMS && dimension <= MAX_FLOAT16_DIMENSION;
  // The planner underestimates a scan, which must read every vector, and would prefer it to the graph.
  await sql(`SET LOCAL enable_seqscan = ${!usesGraph}; SET LOCAL enable_sort = ${!usesGraph}`);
  await sql('SET LOCAL jit = off');
  await sql(`SET LOCAL hnsw.ef_search = ${Math.min(1000, Math.max(EF_SEARCH, 2 * k))}`);
  if (hasIterativeScan) await sql('SET LOCAL hnsw.iterative_scan = relaxed_order');

  const isCandidate = isCandidateSql(table, k);
  const found: Match[][] = [];
  for (const { vector, exceptLabel = '' } of queries) {
    const nearestWhere = (condition: string): Promise<Row[]> =>
      sql(
        `SELECT ${ITEM_COLUMNS}, -(vector <#> $1::vector) AS similarity FROM ${items}
          WHERE label <> $2 AND ${condition} ORDER BY similarity DESC LIMIT $3`,
        ...[vectorText(vector), exceptLabel, k],
      );
    let rows = usesGraph ? await nearestWhere(isCandidate) : [];
    // The full scan is also the fallback if the graph leads to too few items, as after many removals.
    if (rows.length < Math.min(k, count)) rows = await nearestWhere('true');
    const matches = rows.map((row) => ({ ...parseItem(row), similarity: row['similarity'] as number }));
    found.push(matches.sort((a, b) => b.similarity - a.similarity || a.id - b.id));
  }
  return found;
}

/**
 * The candidates are the graph's nearest items and their near-copies. Those stay out of the graph, and name the item
 * that stands in for them as their `original`. $1 is the query, and $2 is a label to leave out.
 */
function isCandidateSql({ items, dimension }: SearchedTable, k: number): string {
  const type = `${graphType(dimension)}(${dimension})`;
  const nearestInGraph = `SELECT id FROM ${items} WHERE original IS NULL AND label <> $2
    ORDER BY vector::${type} <#> $1::vector::${type} LIMIT ${Math.max(k, MIN_ORIGINALS)}`;
  const theirCopies = `SELECT id FROM ${items} WHERE original = ANY(ARRAY(SELECT id FROM reached))`;
  return `id = ANY(ARRAY(
    WITH reached AS MATERIALIZED (${nearestInGraph}) SELECT id FROM reached UNION ALL ${theirCopies}))`;
}

export function vectorText(vector: Float32Array): string {
  return `[${vector.join()}]`;
}
