import { type CallOptions, type ImageProgress, loadCore, optionsOf, withNotes } from './call.ts';
import type { PrecisionOption } from './model-options.ts';

/** The options of {@link group}. */
export interface GroupOptions extends CallOptions, PrecisionOption {
  /** The folder of images, which may have subfolders. */
  readonly images: string;
  /** A model file, or the folder of the run that trained it. The default is the index's model, or `runs/latest`. */
  readonly model?: string;
  /** The folder or `postgres://` URL of an index that keeps the groups, with their names and corrections. */
  readonly index?: string;
  /** Asks for a face model, which is SFace by default. */
  readonly faces?: boolean;
  /** The similarity down to which groups merge, instead of the chosen one. A lower one gives coarser groups. */
  readonly threshold?: number;
  /** The folder for the table and the page. The default is `groups`. */
  readonly output?: string;
  /** Receives the number of images that have been embedded. */
  readonly onProgress?: (progress: ImageProgress) => void;
}

/** An image, or a face in it. */
export interface GroupedImage {
  /** The path of the image, relative to `imageRoot`. */
  readonly path: string;
  /** The face's left, top, right and bottom, in pixels of the upright photo. */
  readonly box?: readonly number[];
  /** The x and y of both eyes, the nose and both mouth corners. */
  readonly landmarks?: readonly number[];
}

/** The result of {@link group}. */
export interface GroupResult {
  /** The groups, the largest first. Their labels are those of the index, or `group-1`, `group-2` and so on. */
  readonly groups: readonly { readonly label: string; readonly images: readonly GroupedImage[] }[];
  /** The images or faces that are in no group. */
  readonly alone: readonly GroupedImage[];
  /** The threshold that was used, or null if there was nothing to group. */
  readonly threshold: number | null;
  /** The paths of the photos in which a face model found no face. */
  readonly withoutFace: readonly string[];
  /** The paths of the photos that are left out, because all their items have been removed from the index. */
  readonly removed: readonly string[];
  /** The number of photos that this call embedded. */
  readonly embedded: number;
  /** The number of items that it added to the index. */
  readonly added: number;
  /** The number of corrupt images that were skipped. */
  readonly broken: number;
  /** The absolute path of the images' folder. */
  readonly imageRoot: string;
  /** The absolute path of the CSV file. */
  readonly table: string;
  /** The absolute path of the page of pictures. */
  readonly page: string;
  /** The lines that say what was skipped or assumed. */
  readonly notes: readonly string[];
}

/**
 * Sorts unlabelled images into groups, as `circlet group` does. A face model groups every face.
 *
 * @example
 * const { groups, alone } = await group({ images: 'photos', model: 'runs/latest' });
 */
export async function group({ images, onProgress, ...options }: GroupOptions): Promise<GroupResult> {
  const core = await loadCore();
  const resolved = await optionsOf<Parameters<typeof core.group>[1]>('group', options);
  return withNotes(options.signal, onProgress, (context) => core.group(images, resolved, context));
}
