// Chooses labels for the images and faces that have none. They are clustered together with an index's items, which keep
// their labels. So a merged label takes the new photos of both of its clusters, and the halves of a split one share theirs.
import { groupLabel, nextGroupNumber } from '@circlet/common/group-label';
import { FINGERPRINT_BYTES, matchFingerprints } from '@circlet/data/copies';
import type { IndexItem } from './contract.ts';
import { groupVectors } from './group-vectors.ts';
import type { Part } from './photo-records.ts';
import { isTinyFace } from './regions.ts';
import { dot, similarityTo } from './score-labels.ts';

/** A part of a photo, which has a label if it is an item. */
export type Member = Part & Partial<Pick<IndexItem, 'label' | 'formerLabels'>>;

export interface Photo {
  readonly members: readonly Member[];
  readonly fingerprint: Uint8Array | null;
  readonly isNew: boolean;
}

interface LabelOptions {
  /** Answers as the index does. It is asked about what shares no cluster with an item. */
  readonly identify?: ((vector: Float32Array) => Promise<string | null>) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** An image or face with its copies. All copies of a photo have one number. */
interface Distinct extends Member {
  readonly members: Member[];
  readonly photo: number;
  readonly isNew: boolean;
}

/** In two photos that look alike, a face or image is a copy of one that it is this similar to. */
const SAME_PICTURE = 0.9;
/** A cluster takes the label that `identify` gives to most of this many of its members. */
const NUM_ASKED = 5;
/** Where a cluster has several labels, each is represented by this many of its nearest items. */
const MAX_COMPARED = 8;

/** Returns a known label, or that of a new group, for each member that has none and does not stay alone. */
export async function labelParts(
  photos: readonly Photo[],
  { identify, signal }: LabelOptions,
): Promise<Map<Member, string>> {
  const rows = (await withoutCopies(photos)).filter((row) => !isTinyFace(row));
  const found = await groupVectors(
    rows.map(({ vector }) => vector),
    { photos: rows.map(({ photo }) => photo), signal },
  );
  const clusters = found.map((cluster) => cluster.map((row) => rows[row] as Distinct));
  const clustered = new Set(clusters.flat());
  const singles = rows.filter((row) => row.isNew && !clustered.has(row)).map((row) => [row]);

  const labels = new Map<Member, string>();
  const taken = new Set<string>();
  function give({ members, photo, label: own }: Distinct, label: string): void {
    // A label may span several clusters, and still names only one face of a photo.
    if (own === undefined && taken.has(`${photo} ${label}`)) return;
    taken.add(`${photo} ${label}`);
    for (const member of members) if (member.label === undefined) labels.set(member, label);
  }
  for (const row of rows) if (row.label !== undefined) give(row, row.label);
  const groups: Distinct[][] = [];
  for (const cluster of [...clusters, ...singles]) {
    signal?.throwIfAborted();
    const items = cluster.filter(({ label }) => label !== undefined);
    const known = items.length === 0 && identify !== undefined ? await labelOfMost(cluster, identify) : undefined;
    if (items.length > 0 || known !== undefined) {
      for (const row of cluster) if (row.label === undefined) give(row, known ?? nearestLabel(row.vector, items));
    } else if (cluster.length > 1) groups.push(cluster);
  }
  const used = photos
    .flatMap(({ members }) => members)
    .flatMap(({ label = '', formerLabels = [] }) => [label, ...formerLabels]);
  const firstNumber = nextGroupNumber(used);
  const sizeOf = (group: Distinct[]): number => group.reduce((sum, { members }) => sum + members.length, 0);
  for (const [at, group] of groups.sort((a, b) => sizeOf(b) - sizeOf(a)).entries()) {
    for (const row of group) give(row, groupLabel(firstNumber + at));
  }
  return labels;
}

function nearestLabel(query: Float32Array, items: readonly Distinct[]): string {
  const labels = [...new Set(items.map(({ label }) => label as string))];
  if (labels.length === 1) return labels[0] as string;
  const nearest = items
    .map(({ label, vector }) => ({ label, vector, similarity: dot(vector, query) }))
    .sort((a, b) => b.similarity - a.similarity);
  const scores = labels.map((label) => {
    const own = nearest.filter((item) => item.label === label).slice(0, MAX_COMPARED);
    return similarityTo(
      own.map(({ vector }) => vector),
      query,
    );
  });
  return labels[scores.indexOf(Math.max(...scores))] as string;
}

async function labelOfMost(
  cluster: readonly Distinct[],
  identify: NonNullable<LabelOptions['identify']>,
): Promise<string | undefined> {
  const asked = cluster.filter((_, at) => at % Math.ceil(cluster.length / NUM_ASKED) === 0);
  const answers = await Promise.all(asked.map(({ vector }) => identify(vector)));
  return answers.find((label) => 2 * answers.filter((other) => other === label).length > asked.length) ?? undefined;
}

async function withoutCopies(photos: readonly Photo[]): Promise<Distinct[]> {
  const none = new Uint8Array(FINGERPRINT_BYTES);
  const firsts = await matchFingerprints(Buffer.concat(photos.map(({ fingerprint }) => fingerprint ?? none)));
  const distinctOf = new Map<number, Distinct[]>();
  for (const [at, { members, isNew }] of photos.entries()) {
    const photo = firsts[at] as number;
    const distinct = distinctOf.get(photo) ?? [];
    distinctOf.set(photo, distinct);
    // Each earlier face stands for at most one face of this photo.
    const free = new Set(distinct);
    for (const member of members) {
      const similarity = ({ vector }: Distinct): number => dot(vector, member.vector);
      const [original] = [...free]
        .filter((other) => similarity(other) >= SAME_PICTURE && (member.label ?? other.label) === other.label)
        .sort((a, b) => similarity(b) - similarity(a));
      if (original === undefined) distinct.push({ ...member, members: [member], photo, isNew });
      else {
        free.delete(original);
        original.members.push(member);
      }
    }
  }
  return [...distinctOf.values()].flat();
}
