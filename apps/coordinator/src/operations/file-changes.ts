// Compares an index's items with the images of `index add`, so that the index follows a folder that was corrected.
import { sep } from 'node:path';
import type { IndexItem } from '@circlet/index';

export interface SourceImage {
  /** The absolute path, or null for an image that is no file of its own. */
  readonly path: string | null;
  readonly label: string;
  readonly digest: string;
}

export interface FileChanges {
  /** The positions of the images that need no new item. */
  readonly present: readonly number[];
  /** These items' images have another path now, or another label, or both. */
  readonly moved: readonly { readonly id: number; readonly path?: string; readonly label?: string }[];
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
  const isStale = ({ path, digest }: IndexItem): boolean =>
    path !== null && (imageAt.has(path) ? imageAt.get(path)?.digest !== digest : !exists(path));
  // A label that was corrected in the index stays, as long as the file has a label that the item once had.
  const hasLabel = (item: IndexItem, label: string | undefined): boolean =>
    item.label === label || (!isLabelGiven && label !== undefined && item.formerLabels?.includes(label) === true);
  const byDigest = new Map<string | null, IndexItem[]>();
  for (const item of items) if (!byDigest.get(item.digest)?.push(item)) byDigest.set(item.digest, [item]);

  const moved = new Map<number, FileChanges['moved'][number]>();
  const claimed = new Set<IndexItem>();
  const present: number[] = [];
  const unmatched: [position: number, image: SourceImage][] = [];
  for (const [position, image] of images.entries()) {
    if (image === null) continue;
    const same = byDigest.get(image.digest)?.filter((item) => hasLabel(item, image.label)) ?? [];
    same.forEach((item) => claimed.add(item));
    if (same.length > 0) present.push(position);
    else unmatched.push([position, image]);
  }
  const seen = new Set<string>();
  for (const [position, { path, label, digest }] of unmatched) {
    const isCopy = seen.has(digest + label);
    seen.add(digest + label);
    // An image that has not moved gets another label from a corrected table. Its folder's name does not replace one given by hand.
    const isRelabelled = !isLabelGiven && path?.normalize('NFC').split(sep).includes(label) !== true;
    // A face that was chosen by hand does not take the label of its photo's folder.
    const canFollow = (item: IndexItem): boolean =>
      !claimed.has(item) &&
      item.isChosen !== true &&
      ((path !== null && isStale(item)) || (item.path === path && isRelabelled));
    const item = isCopy || hasBox ? undefined : byDigest.get(digest)?.find(canFollow);
    if (item !== undefined) {
      claimed.add(item);
      moved.set(item.id, { id: item.id, ...(path !== null && { path }), label });
    }
    if (isCopy || item !== undefined) present.push(position);
  }

  const copiesOf = new Map<string | null, SourceImage[]>();
  for (const image of images)
    if (image?.path && !copiesOf.get(image.digest)?.push(image)) copiesOf.set(image.digest, [image]);
  const [replaced, gone]: [IndexItem[], IndexItem[]] = [[], []];
  const named = new Set(sources);
  for (const item of items) {
    if (item.path === null || moved.has(item.id) || !isStale(item)) continue;
    const { id, path } = item;
    const copy = copiesOf.get(item.digest)?.find(({ label }) => item.isChosen === true || hasLabel(item, label));
    // A file that is named by itself may be a camera's snapshot, which each new photo overwrites.
    const mayBeReplaced = !named.has(path) && !hasBox && item.isChosen !== true;
    if (copy?.path) moved.set(id, { id, path: copy.path });
    else if (mayBeReplaced && hasLabel(item, imageAt.get(path)?.label)) replaced.push(item);
    else if (imageAt.has(path) || sources.some((source) => path.startsWith(source + sep))) gone.push(item);
  }
  return { present, moved: [...moved.values()], replaced, gone };
}
