import { PairListError } from './errors.ts';
import type { ListedImage, PairList } from './pair-list.ts';

/** The video pairs of a list as indices, in the list's order. */
export interface LocatedVideoPairs {
  /** Positions in `paths` of all frames of the videos that the list names, ascending. */
  readonly images: Int32Array;
  /** The index of each image's video, from 0. */
  readonly videos: Int32Array;
  /** The pairs as video indices, laid out as [first, second, first, second, …]. */
  readonly pairs: Int32Array;
  /** This is 1 for a same-class pair and 0 otherwise. */
  readonly same: Uint8Array;
}

/**
 * Finds the videos of a pair list among paths in YTF's layout, such as `Abel_Pacheco/0/0.123.jpg`. All images in the folder `0`
 * are the frames of that video.
 *
 * @param where - The name of the dataset in error messages.
 * @throws PairListError that names the line of a missing or ambiguous video
 * @example
 * const pair = { line: 2, first: { name: 'Ada', number: 0 }, second: { name: 'Bob', number: 0 }, same: false };
 * const list = { of: 'videos', numFolds: 1, pairs: [pair] } as const;
 * const { images, videos, pairs } = locateVideoPairs(list, ['Ada/0/a.jpg', 'Ada/0/b.jpg', 'Bob/0/a.jpg'], 'videos');
 */
export function locateVideoPairs(list: PairList, paths: readonly string[], where: string): LocatedVideoPairs {
  const found = findVideos(paths);
  const videoOf = new Map<string, number>();
  const frames: { readonly image: number; readonly video: number }[] = [];
  const locate = ({ name, number }: ListedImage, line: number): number => {
    const key = `${name}/${number}`;
    const existing = videoOf.get(key);
    if (existing !== undefined) return existing;
    const [folder, another] = found.get(key) ?? [];
    if (folder === undefined) {
      throw new PairListError(line, `expected images of the video ${key} in ${where}: no folder is called so`);
    }
    if (another !== undefined) {
      throw new PairListError(
        line,
        `expected one folder ${key}, ${where} has ${folder.path} and ${another.path}; name the folder above one of them`,
      );
    }
    const video = videoOf.size;
    videoOf.set(key, video);
    for (const image of folder.images) frames.push({ image, video });
    return video;
  };
  const pairs = list.pairs.flatMap(({ first, second, line }) => [locate(first, line), locate(second, line)]);
  frames.sort((a, b) => a.image - b.image);
  return {
    images: Int32Array.from(frames, ({ image }) => image),
    videos: Int32Array.from(frames, ({ video }) => video),
    pairs: Int32Array.from(pairs),
    same: Uint8Array.from(list.pairs, ({ same }) => Number(same)),
  };
}

interface VideoFolder {
  readonly path: string;
  readonly images: number[];
}

/** Groups the folders of frames by the last two parts of their paths, `NAME/NUMBER`. */
function findVideos(paths: readonly string[]): ReadonlyMap<string, readonly VideoFolder[]> {
  const byPath = new Map<string, VideoFolder>();
  const byKey = new Map<string, VideoFolder[]>();
  paths.forEach((file, image) => {
    const path = file.slice(0, Math.max(0, file.lastIndexOf('/')));
    const existing = byPath.get(path);
    if (existing !== undefined) {
      existing.images.push(image);
      return;
    }
    const folder = { path, images: [image] };
    byPath.set(path, folder);
    const key = path.split('/').slice(-2).join('/');
    byKey.set(key, [...(byKey.get(key) ?? []), folder]);
  });
  return byKey;
}
