// Clusters vectors in two steps, on the graph of their nearest neighbours. A row is a vector's index.
// 1. Average linkage merges clusters while the mean similarity between them exceeds a threshold.
// 2. Each row moves to the cluster that its neighbours vote for. This repairs the faults of step 1, which leaves
//    fragments at the edge of a large class, and lets outsiders into small ones.
// Two faces in one photo are different people, so they never share a cluster. `pause` yields to the event loop.
import { neighbourGraph, type Pause } from './neighbour-graph.ts';
import { dot } from './score-labels.ts';

/** Vectors with the photos that each stands for, and with its nearest other rows and their similarities, nearest first. */
export interface Graph {
  readonly vectors: readonly Float32Array[];
  readonly photos: readonly (readonly number[])[];
  readonly neighbours: readonly (readonly number[])[];
  readonly similarities: readonly (readonly number[])[];
}

/** The mean similarity between two sets of unit vectors is the dot product of their sums, divided by their sizes. */
interface Cluster {
  readonly sum: Float32Array;
  readonly rows: number[];
  readonly photos: Set<number>;
  /** The clusters that this one may still merge with. */
  readonly links: Set<Cluster>;
}

const NEIGHBOURS = 16;
const VOTING_ROUNDS = 2;
/** A vote weighs its similarity above the threshold to this power, so that a few near neighbours outweigh many far ones. */
const VOTE_POWER = 3;

export async function graphOf(vectors: readonly Float32Array[], photos: Graph['photos'], pause: Pause): Promise<Graph> {
  return { vectors, photos, ...(await neighbourGraph(vectors, NEIGHBOURS, pause)) };
}

/** During the vote, a cluster is just the set of its rows' photos. */
type Candidate = Set<number>;
type ClusterOfRow = (Candidate | undefined)[];

/**
 * Moves each row to the cluster that its neighbours vote for, and returns the clusters, also those of one row.
 * A neighbour votes if its similarity exceeds the threshold. A row that has no such neighbour stays alone.
 */
export async function voteOnClusters(
  graph: Graph,
  clusters: readonly (readonly number[])[],
  threshold: number,
  pause: Pause,
): Promise<number[][]> {
  const clusterOf: ClusterOfRow = graph.photos.map(() => undefined);
  for (const rows of clusters) {
    const cluster = new Set(rows.flatMap((row) => graph.photos[row] as number[]));
    for (const row of rows) clusterOf[row] = cluster;
  }
  for (let round = 0; round < VOTING_ROUNDS; round++) {
    for (const [row, photos] of graph.photos.entries()) {
      if (row % 1024 === 0) await pause();
      for (const photo of photos) clusterOf[row]?.delete(photo);
      clusterOf[row] = mostVotedCluster(graph, row, clusterOf, threshold);
      for (const photo of photos) clusterOf[row]?.add(photo);
    }
  }
  const rowsOf = new Map<Candidate | number, number[]>();
  for (const [row, cluster] of clusterOf.entries()) {
    // A row without a cluster forms its own.
    const rows = rowsOf.get(cluster ?? row);
    if (rows === undefined) rowsOf.set(cluster ?? row, [row]);
    else rows.push(row);
  }
  return [...rowsOf.values()];
}

function mostVotedCluster(
  graph: Graph,
  row: number,
  clusterOf: ClusterOfRow,
  threshold: number,
): Candidate | undefined {
  const votes = new Map<Candidate, number>();
  for (const [rank, neighbour] of (graph.neighbours[row] as number[]).entries()) {
    const cluster = clusterOf[neighbour];
    if (cluster === undefined || graph.photos[row]?.some((photo) => cluster.has(photo))) continue;
    const excess = (graph.similarities[row]?.[rank] as number) - threshold;
    if (excess > 0) votes.set(cluster, (votes.get(cluster) ?? 0) + excess ** VOTE_POWER);
  }
  return [...votes.keys()].sort((a, b) => (votes.get(b) as number) - (votes.get(a) as number))[0];
}

/**
 * Starts with one cluster for each row, and merges clusters that the graph links. A merge leaves one of the two empty.
 *
 * The graph has only 16 neighbours for each row, so 20 near-identical photos link only to each other. Clusters with
 * such crowded rows stay active for another round, on a new graph of the clusters' means.
 */
export async function averageLinkage(graph: Graph, threshold: number, pause: Pause): Promise<number[][]> {
  const all = graph.vectors.map((vector, row): Cluster => {
    const photos = new Set(graph.photos[row]);
    return { sum: vector.slice(), rows: [row], photos, links: new Set() };
  });
  const isCrowded = (row: number): boolean => (graph.similarities[row]?.[NEIGHBOURS - 1] ?? -1) > threshold;
  let active = all;
  let { neighbours, similarities } = graph; // Their indices are positions in `active`.
  while (active.length > 1) {
    for (const [at, cluster] of active.entries()) {
      for (const [rank, other] of (neighbours[at] as number[]).entries()) {
        if ((similarities[at]?.[rank] as number) > threshold) link(cluster, active[other] as Cluster);
      }
    }
    await mergeAlongChains(active, threshold, pause);
    const hasMerged = active.some(({ rows }) => rows.length === 0);
    if (!hasMerged) break;
    active = active.filter(({ rows }) => rows.some(isCrowded));
    const means = active.map(({ sum, rows }) => sum.map((value) => value / rows.length));
    ({ neighbours, similarities } = await neighbourGraph(means, NEIGHBOURS, pause));
  }
  return all.map(({ rows }) => rows).filter(({ length }) => length > 0);
}

/**
 * Runs the nearest-neighbour chain algorithm, as SciPy's `linkage` does. It walks from each cluster to its nearest one
 * until it revisits a cluster. The walk A → B → C → B merges C and B, and continues from A.
 */
async function mergeAlongChains(active: readonly Cluster[], threshold: number, pause: Pause): Promise<void> {
  for (const start of active) {
    const chain: Cluster[] = [];
    while (start.links.size > 0 || chain.length > 0) {
      if (chain.length === 0) chain.push(start);
      const last = chain.at(-1) as Cluster;
      const next = nearestLinked(last, threshold);
      if (next === undefined) chain.pop();
      else if (!chain.includes(next)) chain.push(next);
      else {
        chain.length = chain.indexOf(next);
        join(last, next);
        await pause();
      }
    }
  }
}

function link(a: Cluster, b: Cluster): void {
  a.links.add(b);
  b.links.add(a);
}

/** Returns the most similar linked cluster that may merge with this one, and drops links to those that may not. */
function nearestLinked(cluster: Cluster, threshold: number): Cluster | undefined {
  let best: Cluster | undefined;
  let highest = threshold;
  for (const other of cluster.links) {
    const similarity = meanSimilarity(cluster, other);
    const isSimilarEnough = similarity > threshold;
    if (isSimilarEnough && similarity <= highest) continue; // It is not the best, but its link stays.
    if (isSimilarEnough && !sharePhoto(cluster, other)) {
      [best, highest] = [other, similarity];
    } else {
      cluster.links.delete(other);
      other.links.delete(cluster);
    }
  }
  return best;
}

function meanSimilarity(a: Cluster, b: Cluster): number {
  return dot(a.sum, b.sum) / (a.rows.length * b.rows.length);
}

function sharePhoto(a: Cluster, b: Cluster): boolean {
  const [small, large] = bySize(a, b);
  return [...small.photos].some((photo) => large.photos.has(photo));
}

function bySize(a: Cluster, b: Cluster): [smaller: Cluster, larger: Cluster] {
  return a.rows.length < b.rows.length ? [a, b] : [b, a];
}

/** Empties the smaller cluster into the larger. */
function join(a: Cluster, b: Cluster): void {
  const [from, into] = bySize(a, b);
  addTo(into.sum, from.sum);
  for (const row of from.rows.splice(0)) into.rows.push(row);
  for (const photo of from.photos) into.photos.add(photo);
  for (const other of from.links) {
    other.links.delete(from);
    if (other !== into) link(into, other);
  }
  from.links.clear();
  from.photos.clear();
}

export function addTo(sum: Float32Array, vector: Float32Array): Float32Array {
  for (let at = 0; at < sum.length; at++) (sum[at] as number) += vector[at] as number;
  return sum;
}
