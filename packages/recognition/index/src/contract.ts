import type { Threshold } from '@circlet/common/threshold';
import type { RawImage } from '@circlet/data/define';

// An index holds labelled embeddings (items). To enrol is to add one, and a stranger is a query whose label is not
// enrolled. An unnamed group is a cluster of items with a generated label, such as `group-3`.

/** An image file, as its path or its bytes, or raw pixels. A call copies bytes and pixels before it returns. */
export type ImageSource = string | URL | Uint8Array | ArrayBuffer | Blob | RawImage;

/** An image, or its embedding by the index's model. */
export type Query = ImageSource | Float32Array | readonly number[];

/** A face that a face model has found in a photo. Coordinates are pixels of the upright photo. */
export interface EmbeddedFace {
  /** Left, top, right and bottom. A face at the edge may reach outside the photo. */
  readonly box: readonly number[];
  /** The x and y of both eyes, the nose and both mouth corners. */
  readonly landmarks: readonly number[];
  /** The detector's confidence, from 0 to 1. */
  readonly score: number;
  /** How much fine detail the face has for its contrast. A blurred face has little. */
  readonly sharpness?: number;
  readonly embedding: Float32Array;
}

/** Narrows a model's search for faces. A model may ignore it. */
export interface FaceSearch {
  /** With `main`, much smaller faces than the main one are not sought. */
  readonly scope?: 'main' | 'all';
  /** The model embeds this face, which was found earlier, and seeks none. */
  readonly face?: Pick<EmbeddedFace, 'box' | 'landmarks'>;
}

/** What an index needs of a model. The result of `loadModel` has it all. */
export interface IndexModel {
  /** The hash of everything that decides the model's embeddings. */
  readonly sha256: string;
  readonly dimension: number;
  /** The path or URL from which the commands load the model again. */
  readonly source?: string | undefined;
  /** The model's threshold for pairs. It helps while the index is too small to calibrate on. */
  readonly threshold?: Threshold | null;
  /** The threshold that the model's makers recommend, which takes the place of a missing `threshold`. */
  readonly publishedThreshold?: number | undefined;
  /** The values that the model reads as black and white in an image of more than 8 bits. */
  readonly valueRange?: 'auto' | readonly [black: number, white: number] | undefined;
  embed(images: readonly (Uint8Array | string)[]): Promise<Float32Array[]>;
  /** Whether it is a face model, whose `embedFaces` lets `identify` answer for each face. */
  readonly faces?: boolean;
  /** `embedFaces` ignores the faces that are smaller than this many pixels. */
  readonly minFaceSize?: number | undefined;
  embedFaces?(image: Uint8Array | string, options?: FaceSearch): Promise<EmbeddedFace[]>;
  /** Returns those labels of enrolled items that the model was trained on. Error rates on them are optimistic. */
  trainedLabels?(
    items: readonly { readonly label: string; readonly digest: string | null }[],
  ): Promise<readonly string[]>;
  /**
   * Loads the weights with this hash from the same files, or returns null if they have none. An index that was made from
   * a checkpoint's raw weights gets them in this way, and closes them with itself.
   */
  loadVariant?(sha256: string): Promise<(IndexModel & AsyncDisposable) | null>;
}

/** What is stored with an item. */
export interface AddOptions {
  /** The name that `identify` answers with. */
  readonly label: string;
  /** Any JSON object. */
  readonly metadata?: Readonly<Record<string, unknown>> | undefined;
  /**
   * The part of the image to enrol, as left, top, right and bottom in pixels of the upright image. A face model takes
   * the face in it, and by default the main face.
   */
  readonly box?: readonly number[] | undefined;
  /**
   * Whether the index keeps a copy of the image file, or only the crop of a face or box. By default it keeps bytes, and
   * only refers to a path. An item without an image cannot be shown or embedded again.
   */
  readonly keepImage?: boolean | undefined;
}

/** An item to add. It needs an image, its embedding, or both. */
export interface NewItem extends AddOptions {
  readonly image?: ImageSource | undefined;
  readonly vector?: Float32Array | readonly number[] | undefined;
  /** The result of the model's `embedFaces` for the image, if you have it already. */
  readonly faces?: readonly EmbeddedFace[] | undefined;
}

/** A reason to doubt an item that has been enrolled. */
export interface EnrolmentWarning {
  readonly kind: 'other-label' | 'other-spelling' | 'other-faces' | 'small-face' | 'blurred-face';
  readonly message: string;
  /** The other label, for the kinds `other-label` and `other-spelling`. */
  readonly label?: string;
}

/** This is a warning of `identify`, with the items or the face that it is about. */
export interface Doubt {
  readonly kind: 'look-alike' | 'same-thing' | 'copy' | EnrolmentWarning['kind'];
  readonly message: string;
  /** The ids of the items. */
  readonly items: readonly number[];
  /** The face of the query, for a warning about that. */
  readonly box?: readonly number[];
}

/** The result of enrolling one item. */
export interface EnrolledItem {
  readonly id: number;
  /** It is false if the index had the item already. */
  readonly isNew: boolean;
  /** It is true if the item was in an unnamed group, and has taken the label. */
  readonly isRelabelled?: boolean;
  /** The face or box that was enrolled, unless it was the whole image. */
  readonly box?: readonly number[] | undefined;
  readonly warnings: readonly EnrolmentWarning[];
}

/** The fields of an item that change, as when its file has been moved. */
export interface ItemChange {
  readonly id: number;
  readonly label?: string | undefined;
  readonly path?: string | undefined;
  /**
   * This replaces the item's `movedFrom` and `formerLabels`, but not its label. If an item was moved from `Ann` to
   * `Bea`, and its file's folder `Ann` is then renamed to `Anna`, pass `Anna`.
   */
  readonly movedFrom?: string | undefined;
  /** Whether the index copies the item's file, or its face or box, unless it has a copy. */
  readonly keepImage?: boolean | undefined;
}

/** A label with its number of items. */
export interface LabelCount {
  readonly label: string;
  readonly count: number;
}

/** An enrolled image, face, box or vector. */
export interface IndexItem {
  /** Ids ascend, and are never used again. */
  readonly id: number;
  readonly label: string;
  readonly metadata: Readonly<Record<string, unknown>>;
  /** The absolute path of the image, if it was added as a path. */
  readonly path: string | null;
  /** The first 32 digits of the image file's SHA-256, as first seen. It is null for a vector that came without an image. */
  readonly digest: string | null;
  /** The item's face or box in that file. A whole image has none. */
  readonly box?: readonly number[];
  /** The landmarks of its face. */
  readonly landmarks?: readonly number[];
  /** It is true if the caller chose the face or box. */
  readonly isChosen?: boolean;
  /** The labels that it had before `rename`, `merge`, `move` or `split` gave it another, the oldest first. */
  readonly formerLabels?: readonly string[];
  /** The first label that `move` or `split` took it out of. `rename` and `merge` do not set it. */
  readonly movedFrom?: string;
}

/** An item that a search found. */
export interface Match extends IndexItem {
  /** The cosine similarity to the query. */
  readonly similarity: number;
}

/** Selects a page of items. */
export interface ListOptions {
  readonly label?: string | undefined;
  /** The last id of the previous page. */
  readonly after?: number | undefined;
  /** The most items to return. By default there is no limit. */
  readonly limit?: number | undefined;
}

/** The options of a search. */
export interface SearchOptions {
  /** The most neighbours to return. The default is 10. */
  readonly k?: number | undefined;
  /** The lowest cosine similarity that counts as a match. */
  readonly threshold?: number | undefined;
}

/** Chooses when `identify` says "unknown": by a target rate, or by a `threshold` of your own. */
export interface IdentifyOptions extends SearchOptions {
  /** The fraction of strangers that may get a label. The default is the index's, which starts at 0.01. */
  readonly falseIdentificationRate?: number | undefined;
}

/** The threshold of `identify`, with the error rates that it has on the index's own items. */
export interface Calibration {
  /** The best label is named if its `similarity` is at least this. */
  readonly threshold: number;
  /**
   * Where the threshold comes from: the enrolled items (`index`), the trend of their scores when they are too few for
   * the target (`extrapolated`), a rule for indexes of very few labels (`fallback`), or the caller (`given`).
   */
  readonly basis: 'index' | 'extrapolated' | 'fallback' | 'given';
  /** The expected fraction of strangers that get a label (FPIR). It is null if the index has too few labels to tell, or is not calibrated yet. */
  readonly falseIdentificationRate: number | null;
  /** The expected fraction of photos of enrolled labels that get none or a wrong one (FNIR). It is null if no label has two photos. */
  readonly missRate: number | null;
  /** The reasons to distrust the rates, and what to do about them. */
  readonly warnings: readonly string[];
  /** Those of the warnings that are about certain items or faces. */
  readonly doubts: readonly Doubt[];
}

/** The answer of `identify`. */
export interface Identification extends Calibration {
  /** The best label, or null for a stranger. */
  readonly label: string | null;
  /**
   * The cosine similarity to a weighted mean of the best label's items, also for a stranger. With a `threshold` of your
   * own, it is that to the nearest item. It is null if the index has nothing to compare with.
   */
  readonly similarity: number | null;
  /** The nearest items, also those below the threshold. */
  readonly neighbours: readonly Match[];
  /**
   * A face model answers for each face of a photo here, and the other fields are those of the first, main face. The
   * list is empty if the photo shows no face.
   */
  readonly faces?: readonly IdentifiedFace[];
  /** The answer for each of the given `boxes`. The other fields are those of the first. A box outside the image has no label and no neighbours. */
  readonly boxes?: readonly IdentifiedBox[];
}

/** The options of `identify` for an image. */
export interface IdentifyImageOptions extends IdentifyOptions {
  /** The parts of the image to identify, each as left, top, right and bottom. A face model takes the face in each. */
  readonly boxes?: readonly (readonly number[])[] | undefined;
}

/** The answer for one box of an image. */
export interface IdentifiedBox extends Pick<Identification, 'label' | 'similarity' | 'neighbours'> {
  readonly box: readonly number[];
}

/** A likely mistake in an index. */
export interface Suspect {
  /**
   * `misfiled`: the item fits the other's label far better than its own. `same-thing`: the labels of the two seem to name
   * one thing. `copy`: the two are one image under two labels.
   */
  readonly kind: 'misfiled' | 'same-thing' | 'copy';
  readonly item: IndexItem;
  /** The nearest item of the other label. */
  readonly other: Match;
}

/** The answer for one face of a photo. */
export interface IdentifiedFace
  extends Omit<EmbeddedFace, 'embedding'>, Pick<Identification, 'label' | 'similarity' | 'neighbours'> {}

/** The options of an index's `group`. */
export interface GroupPhotosOptions {
  /**
   * The mean cosine similarity down to which groups merge, so a lower one gives coarser groups. By default, it is chosen
   * from the photos. If it is given, the unnamed groups that nobody has edited are made anew.
   */
  readonly threshold?: number | undefined;
  /** Receives the threshold that is used, unless there is nothing to group. */
  readonly onThreshold?: ((threshold: number) => void) | undefined;
  /** Stops the call. The next one goes on from the photos that have been embedded. */
  readonly signal?: AbortSignal | undefined;
  /** Receives the number of files that have been read, and how many of them were skipped. */
  readonly onProgress?: ((numDone: number, numSkipped: number) => void) | undefined;
}

/** The result of an index's `group`. Its paths are absolute. */
export interface GroupedPhotos {
  /** Each image or face with its label, which is null if it stays alone. */
  readonly images: readonly (Pick<IndexItem, 'box' | 'landmarks'> & {
    readonly path: string;
    readonly label: string | null;
  })[];
  /** The photos in which a face model found no face. */
  readonly withoutFace: readonly string[];
  /** The photos that are left out, because all their items have been removed from the index. */
  readonly removed: readonly string[];
  /** These items stay enrolled, although their files are gone or hold other pictures. */
  readonly gone: readonly IndexItem[];
  /** These photos had faces or images without a label, and are gone or have changed. Their embeddings are erased. */
  readonly forgotten: readonly string[];
  /** The files that could not be read. */
  readonly skipped: readonly { readonly path: string; readonly reason: string }[];
  /** The number of photos that this call embedded. */
  readonly embedded: number;
  /** The number of items that it added. */
  readonly added: number;
}

/** What every store of embeddings can do: a folder, PostgreSQL, or an embeddings file that a server holds in memory. */
export interface Index<Found = Match> extends AsyncDisposable {
  /** Returns the number of items. */
  count(): Promise<number>;
  /** Returns the nearest items, nearest first. */
  search(vector: Float32Array, options?: Pick<SearchOptions, 'k'>): Promise<Found[]>;
}

/** Labelled embeddings on disk or in PostgreSQL. A change has been stored for good when its promise resolves. */
export interface ImageIndex extends Index {
  /** The folder, or the URL without its password. */
  readonly location: string;
  /** The model whose embeddings the index holds. */
  readonly model: Pick<IndexModel, 'sha256' | 'dimension' | 'source'>;
  /** Enrols an image or a vector, and returns its id. What is doubtful about it goes to `onWarning`. */
  add(item: Query, options: AddOptions): Promise<number>;
  /** Enrols all of the items or none, and returns their ids. */
  addAll(items: readonly NewItem[]): Promise<number[]>;
  /**
   * Works as `addAll`, but returns each item's warnings, and does not store again what the index has already. A label
   * that was corrected stays, and an item of an unnamed group takes the given one.
   */
  enrol(items: readonly NewItem[]): Promise<EnrolledItem[]>;
  /**
   * Enrols unlabelled image files, or every face in them. Known labels take their photos, and the rest form the labels
   * `group-1`, `group-2` and so on, or stay alone. It embeds no photo twice, and changes no item's label unless it is
   * given a `threshold`.
   */
  group(paths: readonly string[], options?: GroupPhotosOptions): Promise<GroupedPhotos>;
  /** Gives a label a new name, which must not be in use, and returns the number of its items. */
  rename(from: string, to: string): Promise<number>;
  /** Gives all items of a label another one, and returns their number. */
  merge(from: string, into: string): Promise<number>;
  /** Gives items another label by their ids, and returns how many there were. */
  move(ids: number | readonly number[], label: string): Promise<number>;
  /** Moves items to a new unnamed group by their ids, and returns its label. @throws IndexError if none of them exists */
  split(ids: number | readonly number[]): Promise<string>;
  /** Records that the files of items have new paths, or new labels at their source. */
  update(changes: readonly ItemChange[]): Promise<void>;
  /** Returns all labels in the order of their names. */
  labels(): Promise<LabelCount[]>;
  /** Copies an index in a folder to a new folder. The copy is consistent, even while others write. */
  backup(folder: string): Promise<void>;
  /** Erases items by their ids or their label, and returns how many there were. */
  remove(which: number | readonly number[] | { readonly label: string }): Promise<number>;
  /** Returns items in the order of their ids. */
  list(options?: ListOptions): Promise<IndexItem[]>;
  /** Returns an item's image file or crop, or null if the index has none, or the picture at its path has changed or gone. */
  image(id: number): Promise<Buffer | null>;
  /** Returns the nearest items, nearest first. */
  search(query: Query, options?: SearchOptions): Promise<Match[]>;
  /** Names what an image shows, or says that it is unknown. */
  identify(query: Query, options?: IdentifyImageOptions): Promise<Identification>;
  /** Answers as `identify` does for a photo, given the result of the model's `embedFaces`. */
  identifyFaces(faces: readonly EmbeddedFace[], options?: IdentifyOptions): Promise<Identification>;
  /** Measures the error rates now. A given rate becomes the index's default. `identify` calibrates by itself as the index changes. */
  calibrate(options?: Pick<IdentifyOptions, 'falseIdentificationRate'>): Promise<Calibration>;
  /** Returns the likely mistakes that nobody has dismissed. It checks up to 20,000 items, spread evenly over the labels, and each costs a search. */
  suspects(): Promise<Suspect[]>;
  /** Ends the use of the index, after the calls that are under way. The model stays open. */
  close(): Promise<void>;
}
