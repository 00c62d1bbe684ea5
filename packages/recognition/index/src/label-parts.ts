// Chooses labels for the unlabelled parts of photos. A part is a face, or else the whole image.
//
// 1. A part and its copies in other files become one point.
// 2. All points are clustered, including those that have a label in the index. No such label changes.
// 3. A point takes a known label only if the index identifies it so, which names few strangers.
// 4. If most of a cluster's unlabelled points are unknown to the index, they become a new group.
import { groupLabel, nextGroupNumber } from '@circlet/common/group-label';
import type { GroupPhotosOptions, IndexItem } from './contract.ts';
import { findOriginals } from './copies.ts';
import { groupVectors } from './group-vectors.ts';
import type { Part } from './photo-records.ts';
import { isTinyFace } from './regions.ts';
import { dot, similarityTo } from './score-labels.ts';

/** A part has a label if it is enrolled in the index. */
type PhotoPart = Part & Partial<Pick<IndexItem, 'label' | 'formerLabels'>>;

export interface Photo {
  readonly parts: readonly PhotoPart[];
  readonly fingerprint: Uint8Array | null;
  /** Returns the image that the fingerprint was made from, or null if it is lost. */
  readonly read?: (() => Promise<Uint8Array | null>) | undefined;
  /** Whether the photo is being grouped for the first time. */
  readonly isNew: boolean;
}

interface LabelOptions extends Pick<GroupPhotosOptions, 'threshold' | 'onThreshold' | 'signal'> {
  /** Returns the label that the index gives to an embedding, or null if it is unknown. */
  readonly identify?: ((vector: Float32Array) => Promise<string | null>) | undefined;
}

/** A point of the clustering. It has the embedding and the label of the first of its copies. */
interface Point extends PhotoPart {
  readonly copies: PhotoPart[];
  /** Identifies the photo. Copies of a photo have the same id. */
  readonly photoId: number;
  readonly isNew: boolean;
}

/** In two photos that look alike, a face or image is a copy of one that it is this similar to. */
const MIN_COPY_SIMILARITY = 0.9;
/** Among several labels, each is represented by this many of its nearest parts. */
const MAX_COMPARED = 8;

/** Returns labels for unlabelled parts: known ones, or new ones like `group-3`. A part that fits none is left out. */
export async function labelParts(
  photos: readonly Photo[],
  { identify, ...options }: LabelOptions,
): Promise<Map<PhotoPart, string>> {
  const points = (await mergeCopies(photos)).filter((point) => !isTinyFace(point));
  const clusterIndices = await groupVectors(
    points.map(({ vector }) => vector),
    { photos: points.map(({ photoId }) => photoId), ...options },
  );
  const clusters = clusterIndices.map((indices) => indices.map((at) => points[at] as Point));
  const clustered = new Set(clusters.flat());
  const newSingletons = points.filter((point) => point.isNew && !clustered.has(point)).map((point) => [point]);

  const labels = new Map<PhotoPart, string>();
  const labelsTakenInPhotos = new Set<string>();
  function labelCopies({ copies, photoId }: Point, label: string): void {
    labelsTakenInPhotos.add(`${photoId} ${label}`);
    for (const copy of copies) if (copy.label === undefined) labels.set(copy, label);
  }
  /** Two faces of one photo are never the same person, so the second gets no label. */
  function labelOncePerPhoto(point: Point, label: string): void {
    if (!labelsTakenInPhotos.has(`${point.photoId} ${label}`)) labelCopies(point, label);
  }
  // A new copy of an enrolled part takes that part's label.
  for (const point of points) if (point.label !== undefined) labelCopies(point, point.label);

  const newGroups: Point[][] = [];
  for (const cluster of [...clusters, ...newSingletons]) {
    const unlabelled = cluster.filter(({ label }) => label === undefined);
    const identified = new Map<Point, string>();
    for (const point of unlabelled) {
      options.signal?.throwIfAborted();
      const label = (await identify?.(point.vector)) ?? null;
      if (label !== null) identified.set(point, label);
    }
    const unknown = unlabelled.filter((point) => !identified.has(point));
    const isNewGroup = unknown.length > Math.max(1, identified.size);
    // Among many photos of a stranger, one may be identified by chance.
    if (isNewGroup && unlabelled.length === cluster.length) newGroups.push(cluster);
    else {
      for (const [point, label] of identified) labelOncePerPhoto(point, label);
      if (isNewGroup) newGroups.push(unknown);
    }
  }

  const usedLabels = photos
    .flatMap(({ parts }) => parts)
    .flatMap(({ label = '', formerLabels = [] }) => [label, ...formerLabels]);
  const firstNumber = nextGroupNumber([...usedLabels, ...labels.values()]);
  const sizeOf = (group: Point[]): number => group.reduce((sum, { copies }) => sum + copies.length, 0);
  for (const [at, group] of newGroups.sort((a, b) => sizeOf(b) - sizeOf(a)).entries()) {
    for (const point of group) labelOncePerPhoto(point, groupLabel(firstNumber + at));
  }
  return labels;
}

/** Returns the label with the highest cosine between the query and a weighted mean of its parts (`similarityTo`). */
export function nearestLabel(query: Float32Array, labelled: readonly PhotoPart[]): string {
  const labels = [...new Set(labelled.map(({ label }) => label as string))];
  if (labels.length === 1) return labels[0] as string;
  const nearest = labelled
    .map(({ label, vector }) => ({ label, vector, similarity: dot(vector, query) }))
    .sort((a, b) => b.similarity - a.similarity);
  const scores = labels.map((label) => {
    const own = nearest.filter((part) => part.label === label).slice(0, MAX_COMPARED);
    return similarityTo(
      own.map(({ vector }) => vector),
      query,
    );
  });
  return labels[scores.indexOf(Math.max(...scores))] as string;
}

async function mergeCopies(photos: readonly Photo[]): Promise<Point[]> {
  const photoIds = await findOriginals(photos);
  const pointsByPhoto = new Map<number, Point[]>();
  for (const [at, { parts, isNew }] of photos.entries()) {
    const photoId = photoIds[at] as number;
    const points = pointsByPhoto.get(photoId) ?? [];
    pointsByPhoto.set(photoId, points);
    // Each point from an earlier copy of the photo takes at most one part of this copy.
    const unmatched = new Set(points);
    for (const part of parts) {
      const similarity = ({ vector }: Point): number => dot(vector, part.vector);
      const labelAgrees = ({ label }: Point): boolean => part.label === undefined || part.label === label;
      const [original] = [...unmatched]
        .filter((point) => similarity(point) >= MIN_COPY_SIMILARITY && labelAgrees(point))
        .sort((a, b) => similarity(b) - similarity(a));
      if (original === undefined) points.push({ ...part, copies: [part], photoId, isNew });
      else {
        unmatched.delete(original);
        original.copies.push(part);
      }
    }
  }
  return [...pointsByPhoto.values()].flat();
}
