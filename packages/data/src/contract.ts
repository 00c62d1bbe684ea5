/** This is an image data set of which only the index is in memory. The same files always give the same order of `items`. */
export interface Dataset extends AsyncDisposable {
  readonly name: string;
  /** The class names are sorted, and `Item.classIndex` indexes them. */
  readonly classes: readonly string[];
  readonly items: Items;
  /** These sentences for the run's output give the size, source, licences and split rule. */
  readonly notes: readonly string[];
  /** These warnings qualify any metric on the data set, for example that images were skipped or a list was truncated. */
  readonly caveats: readonly string[];
  /** This is a hash of the names, sizes and classes. Data-parallel workers compare it when they start. */
  readonly fingerprint: string;
}

/** A data set's items are an array, or an array-like view that stores millions of items in a few bytes each. */
export interface Items extends Iterable<Item> {
  readonly length: number;
  /** The class of each item, if the view has it as one array. Reading that is far faster than creating the items. */
  readonly classIndices?: Int32Array;
  at(index: number): Item | undefined;
  forEach(visit: (item: Item, index: number) => void): void;
  map<T>(transform: (item: Item, index: number) => T): T[];
  keys(): Iterable<number>;
  entries(): Iterable<[number, Item]>;
}

/** A part is one of a data set's predefined splits. */
export type Part = 'train' | 'validation' | 'test' | 'query' | 'gallery';

export interface Item {
  /** The id is unique and printable. Messages about a corrupt image quote it. */
  readonly id: string;
  readonly classIndex: number;
  /** This identifies the camera in re-ID data, or the vendor of an emoji. */
  readonly sourceIndex?: number;
  /** This is the item's predefined split. Either all items of a data set have one, or none. */
  readonly part?: Part;
}

/**
 * A sampler chooses the items of each micro-batch, which the code calls a shard. The choice is a pure function of the
 * seed, epoch, step and shard, and does not depend on the world size.
 */
export interface Sampler {
  readonly stepsPerEpoch: number;
  /** Returns the item indices of shard number `microBatch` of a step. `step` counts from 0 within the epoch. */
  shard(epoch: number, step: number, microBatch: number): Int32Array;
}

export interface ImageShape {
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
}

/** A batch holds decoded and augmented images, ready to be copied to the device. */
export interface ImageBatch {
  /** The shape is [B, height, width, channels], in row-major order. */
  readonly images: Uint8Array;
  /** This holds the class index of each image. */
  readonly labels: Int32Array;
  /** These are the items that were actually loaded. A corrupt image's index is replaced by that of its substitute. */
  readonly items: Int32Array;
}

/** A loader decodes batches outside the main thread and prefetches them, like PyTorch's `DataLoader`. */
export interface Loader extends AsyncDisposable {
  /** Queues a batch that will be loaded later. Batches must be queued in the order in which `load` asks for them. */
  prefetch(request: LoadRequest): void;
  load(request: LoadRequest): Promise<ImageBatch>;
  readonly skipped: readonly { readonly id: string; readonly reason: string }[];
}

export interface LoadRequest {
  readonly items: Int32Array;
  /** Null disables augmentation. Otherwise these numbers, the run's seed and the image's batch index seed it. */
  readonly augment: null | { readonly epoch: number; readonly step: number; readonly shard: number };
}
