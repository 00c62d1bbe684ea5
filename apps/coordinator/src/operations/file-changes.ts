// Syncs an index with the images of `index add`. An item is an image that the index already holds, and the two are
// matched by a digest that stands for the picture. If cat/1.jpg has moved to dog/1.jpg, its item gets that path and label.
//
// A sync must not undo the corrections that a user has made in the index:
// - After `index rename` or `merge` of cat to feline, cat is among the item's `formerLabels`, so cat/1.jpg still fits.
// - `index move` and `split` relabel single items in the same way, and also record cat as `movedFrom`.
// - An item with `isChosen` is a face or box that the user picked, so the label of the whole photo does not apply.
//
// An image's label comes from its folder's name, from `--label`, or from a table, such as a CSV of paths and labels.
// A group is a cluster from `circlet group`, with a placeholder label such as `group-1`.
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
  /** Whether its table says only `group-1` or the like. `label` is then what the index calls that group. */
  readonly isLabelFromIndex?: boolean;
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
  readonly exists: (path: string) => boolean;
}

/** An image and its position in the list of all images. */
type ListedImage = SourceImage & { readonly position: number };

/** The state that the three passes of `fileChanges` share. */
interface Sync extends Options {
  readonly imageByPath: ReadonlyMap<string | null | undefined, SourceImage | null>;
  readonly itemsOf: (image: SourceImage) => IndexItem[];
  /** The items that have been matched with an image. */
  readonly claimed: Set<IndexItem>;
  readonly present: number[];
  readonly movesById: Map<number, Move>;
}

/** Returns what has changed in the files since the items were enrolled. An unreadable image is null. */
export function fileChanges(
  items: readonly IndexItem[],
  images: readonly (SourceImage | null)[],
  options: Options,
): FileChanges {
  const imageByPath = new Map(images.map((image) => [image?.path, image]));
  const itemsOf = itemFinder(items);
  const sync: Sync = { ...options, imageByPath, itemsOf, claimed: new Set(), present: [], movesById: new Map() };
  const unmatched = matchUnchanged(sync, images);
  matchRelabelled(sync, unmatched);
  const { replaced, gone } = classifyStaleItems(sync, items, images);
  return { present: sync.present.sort((a, b) => a - b), moved: [...sync.movesById.values()], replaced, gone };
}

/** In pass 1, each image claims the items that have its content and agree with its label. Returns the other images. */
function matchUnchanged({ itemsOf, claimed, present }: Sync, images: readonly (SourceImage | null)[]): ListedImage[] {
  const unmatched: ListedImage[] = [];
  for (const [position, image] of images.entries()) {
    if (image === null) continue;
    const same = itemsOf(image).filter((item) => agreesWith(item, image));
    same.forEach((item) => claimed.add(item));
    if (same.length > 0) present.push(position);
    else unmatched.push({ ...image, position });
  }
  return unmatched;
}

/** Tells whether an item can keep its label, given the label of its image. */
function agreesWith(item: IndexItem, { label, isLabelFromIndex }: SourceImage): boolean {
  if (hasOrHadLabel(item, label)) return true;
  // A placeholder such as `group-2` may replace `group-1`, but never a label that the user has given.
  const isPlaceholder = isLabelFromIndex === true || groupNumber(label) !== null;
  const isLabelledByUser = !isUncorrectedGroup(item);
  return isPlaceholder && isLabelledByUser;
}

/** In pass 2, an image gives its new label to an unclaimed item that has its content. */
function matchRelabelled(sync: Sync, unmatched: readonly ListedImage[]): void {
  const contentAndLabel = ({ digest, face, label }: SourceImage): string => (face?.cropDigest ?? digest) + label;
  for (const copies of Map.groupBy(unmatched, contentAndLabel).values()) {
    const pairs = copies.flatMap((image) => sync.itemsOf(image).map((item) => ({ item, image })));
    const [match] = pairs.filter(({ item, image }) => canTakeLabel(sync, item, image));
    // Without a match, the first copy needs a new item. Further copies never do.
    const presentCopies = match === undefined ? copies.slice(1) : copies;
    for (const { position } of presentCopies) sync.present.push(position);
    if (match === undefined) continue;
    sync.claimed.add(match.item);
    sync.movesById.set(match.item.id, moveToImage(sync, match.item, match.image));
  }
}

function canTakeLabel(sync: Sync, item: IndexItem, { path, face, isByFolder }: SourceImage): boolean {
  const isWholePhoto = face === undefined;
  if (sync.hasBox === true || sync.claimed.has(item)) return false;
  if (item.isChosen === true && isWholePhoto) return false;
  const hasFileMoved = path !== null && isStale(sync, item);
  if (hasFileMoved) return true;
  // A table can relabel a file that has not moved, but `--label` and the name of its folder cannot.
  const isFolderName = isByFolder === true && path !== null;
  if (sync.isLabelGiven || isFolderName) return false;
  // A face was already matched by its box or crop, so only a whole photo needs the same path.
  return !isWholePhoto || item.path === path;
}

/** Tells whether an item's file is gone or has other content. */
function isStale({ imageByPath, exists }: Sync, { path, digest }: IndexItem): boolean {
  if (path === null) return false;
  return imageByPath.has(path) ? imageByPath.get(path)?.digest !== digest : !exists(path);
}

function moveToImage(sync: Sync, item: IndexItem, { path, label }: SourceImage): Move {
  const { id } = item;
  if (path === null || item.path === null) return { id, label };
  // If the user moved cat/1.jpg to dog in the index, it stays a dog when the folder cat is renamed to cats.
  const wasMovedByUser = item.movedFrom !== undefined;
  if (wasMovedByUser && wasFolderRenamed(sync, item, path)) return { id, path, movedFrom: label };
  return { id, path, label };
}

/** A folder counts as renamed if it is gone, and a former label has dropped out of the path: cat/1.jpg → cats/1.jpg. */
function wasFolderRenamed({ exists }: Sync, { path, formerLabels = [] }: IndexItem, newPath: string): boolean {
  if (path === null || exists(dirname(path))) return false;
  // Nested folders give labels such as pets/cat. Names are counted, because a path may have the same one twice.
  const names = formerLabels.flatMap((label) => label.split('/'));
  const foldersOf = (file: string): string[] => file.normalize('NFC').split(sep);
  const countIn = (file: string, name: string): number => foldersOf(file).filter((folder) => folder === name).length;
  return names.some((name) => countIn(newPath, name) < countIn(path, name));
}

/** Pass 3 decides for each remaining stale item whether its file has moved, was overwritten, or is gone. */
function classifyStaleItems(
  sync: Sync,
  items: readonly IndexItem[],
  images: readonly (SourceImage | null)[],
): Pick<FileChanges, 'replaced' | 'gone'> {
  const { sources, imageByPath, movesById } = sync;
  const files = images.flatMap((image) => (image?.path ? image : []));
  const filesByDigest = Map.groupBy(files, ({ digest }): string | null => digest);
  const namedPaths = new Set(sources);
  const isInSources = (path: string): boolean =>
    imageByPath.has(path) || sources.some((source) => path.startsWith(source + sep));
  const replaced: IndexItem[] = [];
  const gone: IndexItem[] = [];
  for (const item of items) {
    const { id, path } = item;
    if (path === null || movesById.has(id) || !isStale(sync, item)) continue;
    const sameContent = filesByDigest.get(item.digest);
    const newPath = sameContent?.find((image) => item.isChosen === true || agreesWith(item, image))?.path;
    // `index add snapshot.jpg` keeps the earlier items, because a camera may write every photo to that path.
    const isNamedFile = namedPaths.has(path);
    if (newPath) movesById.set(id, { id, path: newPath });
    else if (!isNamedFile && hasReplacement(sync, item)) replaced.push(item);
    else if (isInSources(path)) gone.push(item);
  }
  return { replaced, gone };
}

/** Tells whether a picture of the same label lies at a stale item's path. Chosen faces and boxes take no part. */
function hasReplacement({ hasBox, isLabelGiven, imageByPath }: Sync, item: IndexItem): boolean {
  if (hasBox === true || item.isChosen === true) return false;
  const fileLabel = imageByPath.get(item.path)?.label;
  // After a rename of cat to feline, the folder cat still means feline, whereas `--label=cat` is a new label.
  return isLabelGiven ? item.label === fileLabel : hasOrHadLabel(item, fileLabel);
}

/**
 * Returns the label of a picture that has overwritten an item's file. If cat was renamed to feline, and the item was
 * then moved to dog, a new cat/1.jpg is a feline: the move concerned only the old picture.
 */
export function inheritedLabel({ label, formerLabels = [], movedFrom }: IndexItem, fileLabel: string): string {
  if (movedFrom === undefined) return label;
  // In that example, `formerLabels` is [cat, feline], oldest first, `movedFrom` is feline, and `label` is dog.
  const labelsBeforeMove = formerLabels.slice(0, formerLabels.indexOf(movedFrom) + 1);
  return labelsBeforeMove.includes(fileLabel) ? movedFrom : label;
}

/** Returns a function that finds the items of an image, whatever their labels. */
export function itemFinder(items: readonly IndexItem[]): (image: SourceImage) => IndexItem[] {
  const byDigest = Map.groupBy(items, ({ digest }) => digest);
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

export function hasOrHadLabel({ label, formerLabels = [] }: IndexItem, sought: string | undefined): boolean {
  return sought !== undefined && [label, ...formerLabels].includes(sought);
}
