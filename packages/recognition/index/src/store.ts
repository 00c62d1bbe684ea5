// A store is the database of an index. It holds the items, which are enrolled images with a label and an embedding.
// This file has the interface that SQLite and PostgreSQL implement, and then the SQL and row parsers that both share.
import type { IndexItem, IndexModel, ItemChange, LabelCount, ListOptions, Match } from './contract.ts';
import { type IndexError, IndexFormatError, IndexInputError, IndexModelError } from './errors.ts';

/**
 * The version of the tables. A change to them needs a migration. Version 2 added an item's box and former labels, and
 * version 3 its picture and the dismissed suspects.
 */
export const FORMAT_VERSION = 3;

/** A call waits this long for another process's lock. */
export const LOCK_TIMEOUT_MS = 60_000;

export type StoredModel = Pick<IndexModel, 'sha256' | 'dimension' | 'source'>;

export interface StoreState {
  readonly model: StoredModel;
  readonly count: number;
  /** The number of items ever added, removed, relabelled or embedded again. */
  readonly changes: number;
  /** The number of times that the scores, from which the threshold is calibrated, were written. */
  readonly calibrations: number;
  /** The target rate of false identifications, if one was chosen. */
  readonly target: number | null;
}

export interface SampledItem extends IndexItem {
  readonly vector: Float32Array;
}

export interface LabelledVector extends Pick<IndexItem, 'id' | 'label' | 'box' | 'landmarks'> {
  readonly vector: Float32Array;
}

/** What a photo is known by, although programs write tags into its file. */
export interface Picture {
  readonly pixelDigest: string;
  /** The digests of the files in which it has been seen. They save decoding those again. */
  readonly fileDigests: readonly string[];
}

export interface NewRow extends Omit<IndexItem, 'id' | 'formerLabels' | 'movedFrom'> {
  /** It is L2-normalized, like every vector that a store sees. */
  readonly vector: Float32Array;
  /** The file to keep. For an item with a box it is the crop. */
  readonly image: Uint8Array | null;
  /** The thumbnail by which copies of the image are recognised. */
  readonly fingerprint: Uint8Array | null;
  /** That of the whole photo, also for a face or box. */
  readonly picture?: Picture | undefined;
}

export interface RowChange extends Omit<ItemChange, 'keepImage'> {
  readonly metadata?: IndexItem['metadata'] | undefined;
  /** The file to keep. Null leaves the kept one as it is. */
  readonly image?: Uint8Array | null;
  readonly picture?: Picture | undefined;
}

export interface StoreQuery {
  readonly vector: Float32Array;
  /** Items of this label are left out. */
  readonly exceptLabel?: string;
}

/** What `circlet group` remembers about a photo, by the hash of its file. The store does not parse the JSON. */
export interface PhotoRow {
  readonly digest: string;
  readonly json: string;
}

/** Selects the items that have the label and are among the ids. At least one of the two is given. */
export interface Selection {
  readonly label?: string | undefined;
  readonly ids?: readonly number[] | undefined;
}

/** `rename` and `merge` concern a label, and `move` and `split` single items. `rename` and `split` need a new label. */
export type Relabelling = 'rename' | 'merge' | 'move' | 'split';

/** Where an index keeps its items. Each method is one transaction, and those that take a model refuse any but the store's. */
export interface Store {
  readonly location: string;
  /** Opens the same store again. Unlike `location`, it may hold a password. */
  readonly address: string;
  state(): Promise<StoreState>;
  add(model: StoredModel, rows: readonly NewRow[]): Promise<number[]>;
  remove(which: Selection): Promise<number>;
  /** Gives items a label, adds the one that they had to their former ones, and returns their number. */
  relabel(which: Selection, label: string, how: Relabelling): Promise<number>;
  /** Reverses the last `relabel` of those items that it took out of the label `former`, and returns their number. */
  undoRelabel(which: Selection, former: string): Promise<number>;
  /** Sets the given fields of each item. A new label clears the former ones. */
  update(changes: readonly RowChange[]): Promise<void>;
  list(options: ListOptions & Selection): Promise<IndexItem[]>;
  /** Returns all labels, in any order. */
  labels(): Promise<LabelCount[]>;
  /** Returns every label of an unnamed group, such as `group-3`, that an item has or had. It may return others too. */
  groupLabels(): Promise<string[]>;
  /** Returns the `k` nearest items of each query, nearest first. */
  nearest(model: StoredModel, queries: readonly StoreQuery[], k: number): Promise<Match[][]>;
  /** Returns the vectors of these labels, newest first: each label's `limit` newest, plus older ones in `ids`. */
  ofLabels(
    model: StoredModel,
    labels: readonly string[],
    limit: number,
    ids: readonly number[],
  ): Promise<LabelledVector[]>;
  /** Returns the kept copy of an item's image. */
  image(id: number): Promise<Buffer | null>;
  fingerprints(ids: readonly number[]): Promise<Map<number, Uint8Array>>;
  /** An item has no picture if it is a bare vector, or was stored in a format before 3. */
  pictures(ids: readonly number[]): Promise<Map<number, Picture>>;
  /** Returns the items of {@link sampleSql} with their vectors. */
  sample(size: number): Promise<SampledItem[]>;
  /** Switches to another model. It changes nothing, and returns false, if an item has no new vector. */
  replaceVectors(model: StoredModel, vectors: ReadonlyMap<number, Float32Array>): Promise<boolean>;
  /** Returns the cached similarity scores from which the threshold is calibrated, as JSON. A new model clears them. */
  readScores(): Promise<string | null>;
  writeScores(model: StoredModel, json: string, target: number | null): Promise<void>;
  /** Records a new path or URL from which the store's model is loaded. */
  writeSource(model: StoredModel): Promise<void>;
  /** Returns a page of what {@link writePhotos} stored, in the order of the digests. */
  readPhotos(after: string, limit: number): Promise<PhotoRow[]>;
  photosOf(digests: readonly string[]): Promise<PhotoRow[]>;
  /** Adds or replaces rows. */
  writePhotos(rows: readonly PhotoRow[]): Promise<void>;
  /** Returns the lines of JSON that `addDismissal` has stored. */
  readDismissals(): Promise<string>;
  addDismissal(line: string): Promise<void>;
  backup(folder: string): Promise<void>;
  close(): Promise<void>;
}

/**
 * Returns a query for the ids of a sample that takes one item of every label, then a second of each, and so on. A
 * multiplicative hash of the ids stands in for a shuffle, so that every process draws the same sample.
 */
export function sampleSql(table: string, size: number): string {
  // This is Knuth's hash modulo 2³². The id is first taken modulo 2³¹, so that the product fits into an int64.
  const shuffled = (id: string): string => `(${id} % 2147483648) * 2654435761 % 4294967296`;
  return `SELECT id FROM (
      SELECT id, row_number() OVER (PARTITION BY label ORDER BY ${shuffled('id')}) AS turn,
        min(id) OVER (PARTITION BY label) AS first_id
      FROM ${table} WHERE label IS NOT NULL
    ) AS ranked ORDER BY turn, ${shuffled('first_id')} LIMIT ${size}`;
}

/**
 * The column `former_label` is an item's history, with one label per line. A label changes in two ways: all its items
 * are renamed, or single items are moved out of it by their ids. This mark ends the line of a move.
 *
 * If `group-3` is renamed to `Ann`, and one item is then moved to `Bea`, that item's column is 'group-3\nAnn\t'.
 * It is parsed as `formerLabels: ['group-3', 'Ann']` and `movedFrom: 'Ann'`.
 */
export const MOVE_MARK = '\t';

/** Returns SQL for `former_label` with the item's label appended, unless that equals the new label in `parameter`. */
export function formerLabelsSql(parameter: string, how: Relabelling): string {
  const line = how === 'rename' || how === 'merge' ? 'label' : `label || '${MOVE_MARK}'`;
  return `CASE WHEN label = ${parameter} THEN former_label ELSE coalesce(former_label || '\n', '') || ${line} END`;
}

export function needsNewLabel(how: Relabelling): boolean {
  return how === 'rename' || how === 'split';
}

/**
 * Returns the rows whose last change took them out of the label `former`, each with its history before that.
 * @throws IndexError if that label was renamed or merged away and `isInUse` again, perhaps for another thing
 */
export function rowsToRestore(
  rows: readonly Readonly<Record<string, unknown>>[],
  former: string,
  isInUse: boolean,
): { id: number; history: string | null }[] {
  return rows.flatMap((row) => {
    const lines = formerLines(row);
    const last = lines.pop();
    if (last === former && isInUse) {
      throw new IndexInputError(
        `The label '${former}' is in use again, so nothing was undone. Move the items instead.`,
      );
    }
    return last?.replace(MOVE_MARK, '') === former
      ? [{ id: Number(row['id']), history: lines.join('\n') || null }]
      : [];
  });
}

function formerLines({ former_label: former }: Readonly<Record<string, unknown>>): string[] {
  return typeof former === 'string' ? former.split('\n') : [];
}

/** Returns a query for the rows that may name an unnamed group, which {@link labelsOf} parses. */
export function groupLabelsSql(table: string): string {
  return `SELECT DISTINCT label, former_label FROM ${table} WHERE label LIKE 'group-%' OR former_label LIKE '%group-%'`;
}

/** Returns a row's label, and then its former ones. */
export function labelsOf(row: Readonly<Record<string, unknown>>): string[] {
  return [...new Set([row['label'] as string, ...formerLines(row).map((line) => line.replace(MOVE_MARK, ''))])];
}

/** Parses the single row of a store's `state` table. @throws IndexError if a newer release wrote it */
export function parseState(location: string, row: Readonly<Record<string, unknown>>): StoreState {
  if (![1, 2, FORMAT_VERSION].includes(row['version'] as number)) {
    throw new IndexFormatError(
      `${location} has format ${String(row['version'])}, and this release reads formats 1 to ${FORMAT_VERSION}. Upgrade Circlet.`,
    );
  }
  return {
    model: JSON.parse(row['model'] as string) as StoredModel,
    count: Number(row['count']),
    changes: Number(row['changes']),
    calibrations: Number(row['calibrations']),
    target: row['target'] as number | null,
  };
}

/** Returns the column `region` of a row. */
export function regionJson({ box, landmarks, isChosen }: NewRow): string | null {
  return box === undefined ? null : JSON.stringify({ box, landmarks, isChosen });
}

export function pictureJson({ picture }: Pick<NewRow, 'picture'>): string | null {
  return picture === undefined ? null : JSON.stringify(picture);
}

export function parsePictures(rows: readonly Readonly<Record<string, unknown>>[]): Map<number, Picture> {
  const withPicture = rows.filter(({ picture }) => typeof picture === 'string');
  return new Map(withPicture.map(({ id, picture }) => [Number(id), JSON.parse(picture as string) as Picture]));
}

/** Parses a row of a store's items, which lacks `region` and `former_label` in version 1. */
export function parseItem(row: Readonly<Record<string, unknown>>): IndexItem {
  const { id, label, metadata, path, digest } = row;
  const formerLabels = labelsOf(row).slice(1);
  const movedFrom = formerLines(row)
    .find((line) => line.endsWith(MOVE_MARK))
    ?.replace(MOVE_MARK, '');
  return {
    id: Number(id),
    label: label as string,
    metadata: JSON.parse(metadata as string) as IndexItem['metadata'],
    path: path as string | null,
    digest: digest as string | null,
    ...parseRegion(row),
    ...(formerLabels.length > 0 && { formerLabels }),
    ...(movedFrom !== undefined && movedFrom !== label && { movedFrom }),
  };
}

export function parseLabelledVector(row: Readonly<Record<string, unknown>>, vector: Float32Array): LabelledVector {
  return { id: Number(row['id']), label: row['label'] as string, ...parseRegion(row), vector };
}

function parseRegion({ region }: Readonly<Record<string, unknown>>): Pick<IndexItem, 'box' | 'landmarks' | 'isChosen'> {
  return typeof region === 'string' ? (JSON.parse(region) as Pick<IndexItem, 'box'>) : {};
}

export function labelInUseError(label: string): IndexError {
  return new IndexInputError(
    `The label '${label}' is in use. Choose another, or merge the two labels if they are one thing.`,
  );
}

/** Cosines between two models' embeddings mean nothing. @throws IndexError unless the models are the same */
export function assertSameModel(location: string, stored: StoredModel, given: StoredModel): void {
  if (stored.sha256 === given.sha256) return;
  const name = ({ sha256, source }: StoredModel): string => sha256.slice(0, 12) + (source ? ` (${source})` : '');
  throw new IndexModelError(
    `${location} holds embeddings of model ${name(stored)}, not of model ${name(given)}. Use the first, or switch to the second with: circlet index reembed --index=${location} --model=${given.source ?? 'MODEL'}`,
  );
}

export function noIndexError(location: string): IndexError {
  return new IndexFormatError(
    `There is no index at ${location}, and creating one needs a model. Run circlet index add, or call openIndex(location, { model })`,
  );
}
