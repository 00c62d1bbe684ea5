// Compares an index's items with the images of `index add`, so that the index follows a folder that was corrected.
// An image and its item are matched by the digest of the file's content. A user may also have corrected labels in the
// index: an item's `formerLabels` are its earlier ones, and `movedFrom` is the first that it was moved or split out of.
// `isChosen` marks a face or box that the user picked. A group is a cluster of `circlet group`, such as `group-1`.
import { dirname, sep } from 'node:path';
import { groupNumber } from '@circlet/common/group-label';
import { type IndexItem, isSamePart } from '@circlet/index';

export interface SourceImage {
  /** The absolute path, or null for an image that is no file of its own. */
  readonly path: string | null;
  readonly label: string;
  readonly digest: string;
  /** Whether the label is the name of the image's folder. */
  readonly isByFolder?: boolean;
  /** Whether its table has only a group's number, so that `label` is the index's match for that group. */
  readonly isUnnamed?: boolean;
  /** The face that a table's row selects in the file. An index may also hold that face as a crop, without its photo. */
  readonly face?: {
    readonly box: readonly number[];
    readonly landmarks: readonly number[];
    readonly cropDigest: string;
  };
}

interface Move {
  readonly id: number;
  readonly path?: string;
  readonly label?: string;
  /** If the item keeps its corrected label, this is the label that its file has now. */
  readonly movedFrom?: string;
}

export interface FileChanges {
  /** The positions of the images that need no new item. */
  readonly present: readonly number[];
  /** These items' images have another path now, or another label, or both. */
  readonly moved: readonly Move[];
  /** Another picture of the same label lies at these items' paths. */
  readonly replaced: readonly IndexItem[];
  /** The other items whose files were among the sources, and are gone or hold another picture. */
  readonly gone: readonly IndexItem[];
}

interface Options {
  /** The absolute paths that the user named. */
  readonly sources: readonly string[];
  /** Whether the images' label is that of `--label`. */
  readonly isLabelGiven: boolean;
  /** Whether the label is that of a box, and so says nothing about the photo's other items. */
  readonly hasBox?: boolean;
  exists(path: string): boolean;
}

/** @param images - An unreadable image is null. */
export function fileChanges(
  items: readonly IndexItem[],
  images: readonly (SourceImage | null)[],
  { sources, isLabelGiven, hasBox = false, exists }: Options,
): FileChanges {
  const imageAt = new Map(images.map((image) => [image?.path, image]));
  // An item is stale if its file is gone or has other content.
  const isStale = ({ path, digest }: IndexItem): boolean =>
    path !== null && (imageAt.has(path) ? imageAt.get(path)?.digest !== digest : !exists(path));
  const itemsOf = itemFinder(items);

  // First, each image claims the items that agree with its label.
  const claimed = new Set<IndexItem>();
  const present: number[] = [];
  const unmatched: (SourceImage & { readonly position: number })[] = [];
  for (const [position, image] of images.entries()) {
    if (image === null) continue;
    const same = itemsOf(image).filter((item) => agreesWith(item, image));
    same.forEach((item) => claimed.add(item));
    if (same.length > 0) present.push(position);
    else unmatched.push({ ...image, position });
  }

  // Second, an unclaimed item takes the new label of its image.
  function canTakeLabel(item: IndexItem, { path, face, isByFolder }: SourceImage): boolean {
    // The label of a whole photo says nothing about a face that was chosen in it.
    if (hasBox || claimed.has(item) || (item.isChosen === true && face === undefined)) return false;
    if (path !== null && isStale(item)) return true;
    // A table can relabel a file that has not moved, but its folder's name does not replace a label given by hand.
    const isInPlace = item.path === path || face !== undefined;
    return isInPlace && !isLabelGiven && (isByFolder !== true || path === null);
  }
  function moveToImage(item: IndexItem, { path, label }: SourceImage): Move {
    const { id } = item;
    if (path === null || item.path === null) return { id, label };
    // Renaming a folder does not undo the move of one of its items to another label.
    const keepsLabel = item.movedFrom !== undefined && !exists(dirname(item.path)) && leavesFormerFolder(item, path);
    return keepsLabel ? { id, path, movedFrom: label } : { id, path, label };
  }
  const moved = new Map<number, Move>();
  for (const copies of groupBy(unmatched, ({ digest, face, label }) => (face?.cropDigest ?? digest) + label).values()) {
    const [match] = copies.flatMap((image) =>
      itemsOf(image)
        .filter((item) => canTakeLabel(item, image))
        .map((item) => ({ item, image })),
    );
    if (match !== undefined) {
      claimed.add(match.item);
      moved.set(match.item.id, moveToImage(match.item, match.image));
    }
    // Without an item, only the first copy is enrolled.
    for (const { position } of match === undefined ? copies.slice(1) : copies) present.push(position);
  }
  present.sort((a, b) => a - b);

  // Third, each other item whose path is out of date has moved, has been replaced, or is gone.
  const copiesOf = groupBy(
    images.flatMap((image) => (image?.path ? image : [])),
    ({ digest }): string | null => digest,
  );
  const [replaced, gone]: [IndexItem[], IndexItem[]] = [[], []];
  const namedPaths = new Set(sources);
  for (const item of items) {
    if (item.path === null || moved.has(item.id) || !isStale(item)) continue;
    const { id, path } = item;
    const copy = copiesOf.get(item.digest)?.find((image) => item.isChosen === true || agreesWith(item, image));
    // A file that is named by itself may be a camera's snapshot, which each new photo overwrites.
    const mayBeReplaced = !namedPaths.has(path) && !hasBox && item.isChosen !== true;
    // A folder keeps its name after a rename in the index, whereas `--label` may give a former name to another thing.
    const fileLabel = imageAt.get(path)?.label;
    const hasSameLabel = isLabelGiven ? item.label === fileLabel : hasOrHadLabel(item, fileLabel);
    if (copy?.path) moved.set(id, { id, path: copy.path });
    else if (mayBeReplaced && hasSameLabel) replaced.push(item);
    else if (imageAt.has(path) || sources.some((source) => path.startsWith(source + sep))) gone.push(item);
  }
  return { present, moved: [...moved.values()], replaced, gone };
}

/** Returns the label of a picture that has replaced an item's file. It inherits a rename or a merge, but no move. */
export function inheritedLabel({ label, formerLabels = [], movedFrom }: IndexItem, fileLabel: string): string {
  if (movedFrom === undefined) return label;
  const labelsBeforeMove = formerLabels.slice(0, formerLabels.indexOf(movedFrom) + 1);
  return labelsBeforeMove.includes(fileLabel) ? movedFrom : label;
}

/** Returns a function that finds the items of an image, whatever their labels. */
export function itemFinder(items: readonly IndexItem[]): (image: SourceImage) => IndexItem[] {
  const byDigest = groupBy(items, ({ digest }) => digest);
  return ({ digest, face }) => {
    const ofFile = byDigest.get(digest) ?? [];
    if (face === undefined) return ofFile;
    return [...ofFile.filter((item) => isSamePart(item, face)), ...(byDigest.get(face.cropDigest) ?? [])];
  };
}

/** Tells whether an item is in an unnamed group, into which no user has merged, moved or split it. */
export function isUncorrectedGroup({ label, formerLabels }: IndexItem): boolean {
  return groupNumber(label) !== null && formerLabels === undefined;
}

/** A label that was corrected in the index stays, while the image has a former label or only a group's number. */
function agreesWith(item: IndexItem, { label, isUnnamed }: SourceImage): boolean {
  const isGroup = isUnnamed === true || groupNumber(label) !== null;
  return hasOrHadLabel(item, label) || (isGroup && !isUncorrectedGroup(item));
}

export function hasOrHadLabel({ label, formerLabels = [] }: IndexItem, sought: string | undefined): boolean {
  return sought !== undefined && [label, ...formerLabels].includes(sought);
}

/** Tells whether a new path takes an item's file out of a folder that is named after one of its former labels. */
function leavesFormerFolder({ path, formerLabels = [] }: IndexItem, newPath: string): boolean {
  const countIn = (file: string, name: string): number =>
    file
      .normalize('NFC')
      .split(sep)
      .filter((folder) => folder === name).length;
  // The label of nested folders joins their names with slashes.
  const names = formerLabels.flatMap((label) => label.split('/'));
  return path !== null && names.some((name) => countIn(newPath, name) < countIn(path, name));
}

/** Works as `Map.groupBy`, which Node 20 lacks. */
export function groupBy<Key, Value>(values: readonly Value[], keyOf: (value: Value) => Key): Map<Key, Value[]> {
  const groups = new Map<Key, Value[]>();
  for (const value of values) {
    const key = keyOf(value);
    const group = groups.get(key) ?? [];
    group.push(value);
    groups.set(key, group);
  }
  return groups;
}
