import { define, type Definition, type OptionsSchema } from '@circlet/plugins';
import type { ImageDataset } from '../core/image-dataset.ts';

/** An image as bytes from 0 to 255, laid out [height, width, channels]. */
export interface RawImage {
  readonly data: Uint8Array;
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
}

/** One image of a data set. It has a `path`, or an `id` for the data set's `read`. */
export interface DatasetItem {
  /** The class. */
  readonly label: string | number;
  /** An image file. A relative path starts at the source folder, or at the folder of the source file. */
  readonly path?: string;
  /** A unique name. Default: the path. */
  readonly id?: string | number;
  /** Give it for all items or for none. Without it, classes are held out as the recipe says. */
  readonly split?: 'train' | 'validation' | 'test' | 'query' | 'gallery';
  /** The camera, for re-identification. Give it for all items or for none. */
  readonly camera?: string | number;
}

export interface DatasetContext<Options> {
  /** The value of `--data` or `data.source`. It is empty when neither is given. */
  readonly source: string;
  /** The recipe's `data.options`, with the defaults filled in. */
  readonly options: Options;
}

type Listing = Iterable<DatasetItem> | AsyncIterable<DatasetItem> | ImageDataset;

export interface DatasetSpec<Options> {
  /** A recipe selects the data set with `data.kind: NAME`. */
  readonly name: string;
  /** A default or a schema for each key of the recipe's `data.options`. */
  readonly options?: OptionsSchema<Options>;
  /** Lists the items. Every worker calls it, and all must get the same items in the same order. */
  open(context: DatasetContext<Options>): Listing | Promise<Listing>;
  /**
   * Returns the image of an item that has no path: the bytes of an image file, or its pixels. It runs in the decoder processes, where
   * `open` has not run. If it throws, the image counts as corrupt.
   */
  read?(id: string, context: DatasetContext<Options>): Uint8Array | RawImage | Promise<Uint8Array | RawImage>;
}

export type DatasetDefinition<Options = unknown> = Definition & Pick<DatasetSpec<Options>, 'open' | 'read'>;

/**
 * Defines a kind of data set. Circlet decodes, resizes, augments, samples and splits its images like those of a built-in kind. Export
 * the result from a file, and pass that file with `--plugin`.
 *
 * @param spec - Its `name` in recipes, its `options` with their defaults, `open` to list the items, and optionally `read`.
 * @throws PluginError (`CIRCLET_PLUGIN_DEFINITION`)
 * @example
 * import { readdirSync } from 'node:fs';
 * export default defineDataset({
 *   name: 'by-prefix',
 *   open: ({ source }) => readdirSync(source).sort().map((path) => ({ path, label: path.split('_')[0] })),
 * });
 */
export function defineDataset<Options = object>(spec: DatasetSpec<Options>): DatasetDefinition<Options> {
  return define('dataset', spec);
}

/** These random numbers depend only on the seed, the epoch, the step and the image's index in the global batch. */
export interface TransformRandom {
  /** Returns a uniform number in [0, 1). */
  unit(): number;
  /** Returns a uniform integer in [0, end). */
  below(end: number): number;
  /** Returns a uniform number in [low, high). */
  between(low: number, high: number): number;
}

export interface TransformSpec<Options> {
  /** A recipe selects the transform with `data.transforms: [{ kind: NAME }]`. */
  readonly name: string;
  /** A default or a schema for each key that a recipe may set beside `kind`. */
  readonly options?: OptionsSchema<Options>;
  /** Changes `image.data` in place, or returns new pixels of the same size. Use `random`, so that a resumed run draws the same. */
  apply(
    image: RawImage,
    context: { readonly options: Options; readonly random: TransformRandom },
  ): void | Uint8Array | Uint8ClampedArray | RawImage | Promise<void | Uint8Array | Uint8ClampedArray | RawImage>;
}

export type TransformDefinition<Options = unknown> = Definition & Pick<TransformSpec<Options>, 'apply'>;

/**
 * Defines an augmentation. It runs on each training image in the decoder processes, after resizing and the built-in augmentation, and
 * before normalisation. Export the result from a file, and pass that file with `--plugin`.
 *
 * @param spec - Its `name` in recipes, its `options` with their defaults, and `apply`, which transforms one image.
 * @throws PluginError (`CIRCLET_PLUGIN_DEFINITION`)
 * @example
 * export default defineTransform({
 *   name: 'invert',
 *   options: { probability: 0.5 },
 *   apply: ({ data }, { options, random }) => (random.unit() < options.probability ? data.map((value) => 255 - value) : data),
 * });
 */
export function defineTransform<Options = object>(spec: TransformSpec<Options>): TransformDefinition<Options> {
  return define('transform', spec);
}
