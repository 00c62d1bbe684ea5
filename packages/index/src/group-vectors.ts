// Groups embeddings without a threshold. Each is averaged with its mutual nearest neighbours, average linkage builds a
// tree on the neighbour graph, and the tree is cut where the mean silhouette is highest (Rousseeuw, 1987).
import { setImmediate } from 'node:timers/promises';
import { flatSearch } from './flat-search.ts';
import { dot } from './score-labels.ts';

interface GroupVectorsOptions {
  /** The photo of each vector. Two vectors of one photo never share a group. */
  readonly photos?: readonly number[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A step of the tree, which joins the clusters of two rows. */
interface Merge {
  readonly rows: readonly [number, number];
  readonly similarity: number;
}

/** The mean similarity between two sets of unit vectors is the dot product of their sums, divided by their sizes. */
interface Cluster {
  readonly sum: Float32Array;
  size: number;
}

interface Branch extends Cluster {
  readonly row: number;
  readonly photos: Set<number>;
  readonly links: Set<Branch>;
  /** The lowest similarity of the merges that made it. */
  similarity: number;
}

/** Lets the event loop run now and then, and throws if the call was aborted. */
type Pause = () => Promise<void>;

const NEIGHBOURS = 16;
const MAX_AVERAGED_NEIGHBOURS = 6;
const QUERIES_PER_SEARCH = 256;
/** Each cut that is tried has this fraction of the clusters of the one before. */
const CUT_RATIO = 0.9;
/** A cut is judged by the silhouettes of at most this many rows, which are spread evenly. */
const MAX_JUDGED_ROWS = 5000;
const MS_PER_TURN = 100;

/** Returns the groups of unit vectors as lists of rows, the largest first. A doubtful row is in none. */
export async function groupVectors(
  vectors: readonly Float32Array[],
  { photos = [...vectors.keys()], signal }: GroupVectorsOptions = {},
): Promise<number[][]> {
  // A silhouette needs a pair, and something to tell it from.
  if (vectors.length < 3) return [];
  let turnMs = performance.now();
  const pause: Pause = async () => {
    signal?.throwIfAborted();
    if (performance.now() - turnMs < MS_PER_TURN) return;
    await setImmediate();
    turnMs = performance.now();
  };
  const neighbours = await nearestRows(vectors, pause);
  const averaged = averageWithNeighbours(vectors, neighbours, photos);
  const merges = await averageLinkage(averaged, neighbours, photos, pause);

  const rows = [...vectors.keys()];
  const judged = rows.filter((row) => row % Math.ceil(rows.length / MAX_JUDGED_ROWS) === 0);
  let best = { score: 0, roots: [] as number[], laterMerges: [] as Merge[] };
  for (let count = vectors.length; (count = Math.floor(CUT_RATIO * count)) >= 2;) {
    await pause();
    const numMerges = Math.min(merges.length, vectors.length - count);
    const roots = rootsAfter(merges.slice(0, numMerges), vectors.length);
    const laterMerges = merges.slice(numMerges);
    const score = silhouettes(judged, averaged, roots, neighbours, laterMerges).reduce((sum, value) => sum + value, 0);
    if (score > best.score) best = { score, roots, laterMerges };
  }
  if (best.score === 0) return [];
  const scores = silhouettes(rows, averaged, best.roots, neighbours, best.laterMerges);
  const isClose = closeRows(vectors, best.roots);
  const groups = new Map<number, number[]>();
  for (const [row, root] of best.roots.entries()) {
    if ((scores[row] as number) > 0 && isClose[row] && !groups.get(root)?.push(row)) groups.set(root, [row]);
  }
  return [...groups.values()].filter((group) => group.length > 1).sort((a, b) => b.length - a.length);
}

/** Returns each vector's nearest other rows, nearest first. */
async function nearestRows(vectors: readonly Float32Array[], pause: Pause): Promise<number[][]> {
  const search = flatSearch((vectors[0] as Float32Array).length);
  vectors.forEach((vector, row) => search.add(row, vector));
  const found: number[][] = [];
  for (let first = 0; first < vectors.length; first += QUERIES_PER_SEARCH) {
    await pause();
    const queries = vectors
      .slice(first, first + QUERIES_PER_SEARCH)
      .map((vector, at) => ({ vector, except: new Set([first + at]) }));
    found.push(...search.nearest(queries, NEIGHBOURS).map((hits) => hits.map(({ id }) => id)));
  }
  return found;
}

/** This is query expansion. It evens out the density, so that one cut fits both tight and loose classes. */
function averageWithNeighbours(
  vectors: readonly Float32Array[],
  neighbours: readonly number[][],
  photos: readonly number[],
): Float32Array[] {
  // In a small set, six neighbours would span several classes.
  const count = Math.min(MAX_AVERAGED_NEIGHBOURS, Math.floor(Math.sqrt(vectors.length)) - 1);
  const nearest = neighbours.map((rows) => rows.slice(0, count));
  return vectors.map((vector, row) => {
    const sum = vector.slice();
    for (const other of nearest[row] as number[]) {
      if (photos[other] === photos[row] || !nearest[other]?.includes(row)) continue;
      const neighbour = vectors[other] as Float32Array;
      addTo(sum, neighbour, Math.max(0, dot(vector, neighbour)));
    }
    const length = Math.sqrt(dot(sum, sum));
    return sum.map((value) => value / length);
  });
}

/** Returns the merges, the most similar first. It follows chains of nearest neighbours, as SciPy's `linkage` does. */
async function averageLinkage(
  vectors: readonly Float32Array[],
  neighbours: readonly number[][],
  photos: readonly number[],
  pause: Pause,
): Promise<Merge[]> {
  const merges: Merge[] = [];
  let branches = vectors.map((vector, row): Branch => {
    const photo = photos[row] as number;
    return { row, sum: vector.slice(), size: 1, photos: new Set([photo]), links: new Set(), similarity: Infinity };
  });
  for (let graph = neighbours; ;) {
    for (const [at, branch] of branches.entries()) {
      for (const other of graph[at] as number[]) link(branch, branches[other] as Branch);
    }
    for (const start of branches) {
      const chain: Branch[] = [];
      while (start.links.size > 0 || chain.length > 0) {
        if (chain.length === 0) chain.push(start);
        const last = chain.at(-1) as Branch;
        const next = nearestLinked(last);
        if (next === undefined) chain.pop();
        else if (!chain.includes(next)) chain.push(next);
        else {
          chain.length = chain.indexOf(next);
          merges.push(merge(last, next));
          if (merges.length % QUERIES_PER_SEARCH === 0) await pause();
        }
      }
    }
    const left = branches.filter(({ size }) => size > 0);
    if (left.length === 1 || left.length === branches.length) break;
    // The graph has fallen apart, as it does around a long burst of photos. The parts' means give it new links.
    branches = left;
    graph = await nearestRows(
      left.map(({ sum, size }) => sum.map((value) => value / size)),
      pause,
    );
  }
  return merges.sort((a, b) => b.similarity - a.similarity);
}

function link(a: Branch, b: Branch): void {
  a.links.add(b);
  b.links.add(a);
}

/** Returns the most similar linked branch that shares no photo, and drops the links to nearer ones that do. */
function nearestLinked(branch: Branch): Branch | undefined {
  let [best, highest]: [Branch | undefined, number] = [undefined, -Infinity];
  for (const other of branch.links) {
    const similarity = dot(branch.sum, other.sum) / other.size;
    if (best !== undefined && similarity <= highest) continue;
    const [small, large] = branch.size < other.size ? [branch, other] : [other, branch];
    if ([...small.photos].some((photo) => large.photos.has(photo))) {
      branch.links.delete(other);
      other.links.delete(branch);
    } else [best, highest] = [other, similarity];
  }
  return best;
}

/** Empties the smaller branch into the larger. */
function merge(a: Branch, b: Branch): Merge {
  const [into, from] = a.size > b.size || (a.size === b.size && a.row < b.row) ? [a, b] : [b, a];
  into.similarity = Math.min(a.similarity, b.similarity, dot(a.sum, b.sum) / (a.size * b.size));
  addTo(into.sum, from.sum);
  into.size += from.size;
  from.size = 0;
  for (const photo of from.photos) into.photos.add(photo);
  for (const other of from.links) {
    other.links.delete(from);
    if (other !== into) link(into, other);
  }
  from.links.clear();
  from.photos.clear();
  return { rows: [into.row, from.row], similarity: into.similarity };
}

/** Returns for each row the one that stands for its cluster. */
function rootsAfter(merges: readonly Merge[], numRows: number): number[] {
  const roots = Array.from({ length: numRows }, (_, row) => row);
  for (const { rows } of merges.toReversed()) roots[rows[1]] = roots[rows[0]] as number;
  return roots;
}

function clustersOf(vectors: readonly Float32Array[], roots: readonly number[]): Map<number, Cluster> {
  const clusters = new Map<number, Cluster>();
  for (const [row, root] of roots.entries()) {
    const [vector, cluster] = [vectors[row] as Float32Array, clusters.get(root)];
    if (cluster === undefined) clusters.set(root, { sum: vector.slice(), size: 1 });
    else {
      addTo(cluster.sum, vector);
      cluster.size++;
    }
  }
  return clusters;
}

/** Returns a member's mean similarity to the other members. */
function cohesion(vector: Float32Array, { sum, size }: Cluster): number {
  return (dot(vector, sum) - 1) / (size - 1);
}

/** A row's nearest other cluster is sought among those of its neighbours, and the one that its own would join next. */
function silhouettes(
  judged: readonly number[],
  vectors: readonly Float32Array[],
  roots: readonly number[],
  neighbours: readonly number[][],
  laterMerges: readonly Merge[],
): number[] {
  const clusters = clustersOf(vectors, roots);
  const partners = new Map<number, number>();
  for (const { rows } of laterMerges.toReversed()) partners.set(rows[0], rows[1]).set(rows[1], rows[0]);
  return judged.map((row) => {
    const [vector, root] = [vectors[row] as Float32Array, roots[row] as number];
    const own = clusters.get(root) as Cluster;
    const rivals = new Set([...(neighbours[row] as number[]), partners.get(root) ?? row].map((other) => roots[other]));
    rivals.delete(root);
    if (own.size === 1 || rivals.size === 0) return 0;
    let nearest = -1;
    for (const rival of rivals) {
      const { sum, size } = clusters.get(rival as number) as Cluster;
      nearest = Math.max(nearest, dot(vector, sum) / size);
    }
    const [inside, outside] = [1 - cohesion(vector, own), 1 - nearest];
    // The floor keeps rounding errors between equal vectors from counting as structure.
    return (outside - inside) / Math.max(inside, outside, 1e-4);
  });
}

/** Tells for each row whether its similarity to its cluster is more like a typical member's than like a random pair's. */
function closeRows(vectors: readonly Float32Array[], roots: readonly number[]): boolean[] {
  const clusters = clustersOf(vectors, roots);
  const total = new Float32Array((vectors[0] as Float32Array).length);
  let [withinSum, numWithin] = [0, 0];
  for (const { sum, size } of clusters.values()) {
    addTo(total, sum);
    withinSum += dot(sum, sum);
    numWithin += size ** 2;
  }
  const between = (dot(total, total) - withinSum) / (roots.length ** 2 - numWithin);
  const cohesions = roots.map((root, row) => {
    const cluster = clusters.get(root) as Cluster;
    return cluster.size === 1 ? -Infinity : cohesion(vectors[row] as Float32Array, cluster);
  });
  const sorted = cohesions.filter(Number.isFinite).sort((a, b) => a - b);
  const typical = sorted[sorted.length >> 1] ?? 1;
  return cohesions.map((value) => value > (typical + between) / 2);
}

function addTo(sum: Float32Array, vector: Float32Array, weight = 1): void {
  for (let at = 0; at < sum.length; at++) sum[at] = (sum[at] as number) + weight * (vector[at] as number);
}
