// Decides whether a cluster is one thing or several, by HDBSCAN's excess of mass (Campello et al., 2013).
//
// As the threshold falls, a cluster forms, gains rows, and merges with another. Its stability is the range of thresholds
// that its rows spend in it. Suppose that limes gather at a similarity of 0.8, as lemons do, and that both merge at 0.4.
// With a threshold of 0.3, they have lasted much longer apart than together, so they stay apart.

/** A smaller cluster counts as single rows that join another. */
const MIN_ROWS = 4;
/** One thing has a few looks, whereas a family of look-alikes has many members. More parts than this are favoured. */
const USUAL_PARTS = 3;

interface Choice {
  readonly stability: number;
  readonly clusters: readonly (readonly number[])[];
}

export interface History {
  /** The sum over the rows of the level at which each joined. */
  readonly sumOfLevels: number;
  /** The most stable clusters within this one. They lack the rows that joined after they had merged. */
  readonly parts: Choice | null;
}

interface Cluster {
  readonly rows: readonly number[];
  readonly history: History;
}

export const NO_HISTORY: History = { sumOfLevels: 0, parts: null };

/** Returns the history of the cluster that two form when they merge at a similarity. */
export function mergedHistory(smaller: Cluster, larger: Cluster, similarity: number): History {
  const level = levelOf(similarity);
  if (smaller.rows.length < MIN_ROWS && larger.rows.length >= MIN_ROWS) {
    return { ...larger.history, sumOfLevels: larger.history.sumOfLevels + smaller.rows.length * level };
  }
  const sumOfLevels = (smaller.rows.length + larger.rows.length) * level;
  if (smaller.rows.length < MIN_ROWS) return { sumOfLevels, parts: null };
  const [a, b] = [mostStable(smaller, similarity), mostStable(larger, similarity)];
  return { sumOfLevels, parts: { stability: a.stability + b.stability, clusters: [...a.clusters, ...b.clusters] } };
}

/** Chooses between a cluster, which ends at a similarity, and its parts. */
export function mostStable({ rows, history: { sumOfLevels, parts } }: Cluster, similarity: number): Choice {
  // A few rows are close by chance, or show one occasion, so the first ones of a cluster do not count.
  const stability = (sumOfLevels / rows.length - levelOf(similarity)) * (rows.length - (MIN_ROWS - 1));
  const isSplit = parts !== null && parts.stability * Math.sqrt(parts.clusters.length / USUAL_PARTS) > stability;
  return isSplit ? parts : { stability, clusters: [[...rows]] };
}

/** On this scale, each halving of the cosine distance is an equal step. */
function levelOf(similarity: number): number {
  return -Math.log(Math.max(Number.EPSILON, 1 - similarity));
}
