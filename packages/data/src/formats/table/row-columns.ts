import type { Part } from '../../contract.ts';
import { type Column, column, Dictionary, type TextColumn, TextSet } from '../../core/columns.ts';
import { printablePath } from '../../core/file-names.ts';
import { PARTS } from '../../core/packed-images.ts';
import type { Table } from './table.ts';

/** One image as a table lists it. */
export interface TableRow {
  /** The row's number, for messages. */
  readonly row: number;
  readonly label: string;
  /** The row's split, such as `train`. */
  readonly part: Part | undefined;
  readonly camera: string | undefined;
  /** Left, top, right and bottom in pixels. */
  readonly box: readonly number[] | undefined;
  readonly landmarks: readonly number[] | undefined;
}

type RowSource = Pick<Table, 'path' | 'embeddedFile'>;

/** The rows of all tables of a data set, by their index. There may be tens of millions, so they are stored by column. */
export class Rows {
  length = 0;
  /** The rows' files, as paths below the images' root. An image embedded in row 12 is like `train.parquet#12/cat.jpg`. */
  readonly files: TextSet = new TextSet();
  readonly labels: Dictionary = new Dictionary();
  readonly #tables: RowSource[] = [];
  readonly #table = column(Int32Array);
  readonly #row = column(Uint32Array);
  readonly #label = column(Int32Array);
  readonly #part = column(Uint8Array);
  readonly #cameras = new Dictionary();
  /** This is the camera's index plus 1. */
  readonly #camera = column(Int32Array);
  readonly #boxes = new Coordinates(4);
  readonly #landmarks = new Coordinates(10);
  readonly #file = column(Int32Array);

  /** Makes the following rows those of this table. */
  beginTable({ path, embeddedFile }: RowSource): void {
    this.#tables.push({ path, ...(embeddedFile && { embeddedFile }) });
  }

  push({ row, label, part, camera, box, landmarks }: TableRow): void {
    const index = this.length++;
    this.#table.set(index, this.#tables.length - 1);
    this.#row.push(row);
    this.setLabel(index, label);
    this.setPart(index, part);
    if (camera !== undefined) this.#camera.set(index, this.#cameras.add(camera) + 1);
    this.#boxes.set(index, box);
    this.#landmarks.set(index, landmarks);
  }

  at(index: number): TableRow {
    const camera = this.#camera.at(index);
    return {
      row: this.#row.at(index),
      label: this.labelAt(index),
      part: this.partAt(index),
      camera: camera === 0 ? undefined : this.#cameras.texts[camera - 1],
      box: this.#boxes.at(index),
      landmarks: this.#landmarks.at(index),
    };
  }

  labelAt(index: number): string {
    return this.labels.texts[this.#label.at(index)] as string;
  }

  partAt(index: number): Part | undefined {
    return PARTS[this.#part.at(index)];
  }

  tableAt(index: number): string {
    return (this.#tables[this.#table.at(index)] as RowSource).path;
  }

  fileAt(index: number): string {
    return this.files.at(this.#file.at(index));
  }

  /** Returns a number that is equal for the rows whose files have the same printable path. */
  fileKeyAt(index: number, file: string): number {
    const printable = printablePath(file);
    return printable === file ? this.#file.at(index) : this.files.add(printable);
  }

  /** An image that is embedded in a Parquet file is copied to this absolute path in the cache. */
  cachedFileAt(index: number): string | undefined {
    return this.#tables[this.#table.at(index)]?.embeddedFile?.(this.#row.at(index));
  }

  setLabel(index: number, label: string): void {
    this.#label.set(index, this.labels.add(label));
  }

  setPart(index: number, part: Part | undefined): void {
    this.#part.set(index, PARTS.indexOf(part));
  }

  setFile(index: number, file: string): void {
    this.#file.set(index, this.files.add(file));
    // A folder's listing has printable paths.
    this.fileKeyAt(index, file);
  }

  /** Returns the indices from `begin` on that pass a test. */
  where(isKept: (index: number) => boolean, begin = 0): Int32Array {
    const kept = new Int32Array(this.length - begin);
    let numKept = 0;
    for (let index = begin; index < this.length; index++) if (isKept(index)) kept[numKept++] = index;
    return kept.subarray(0, numKept);
  }
}

/** The paths as one table writes them. Its first row has the index `begin` among all rows. */
export interface WrittenPaths {
  readonly begin: number;
  readonly paths: TextColumn;
}

/** An optional list of numbers for each row. */
class Coordinates {
  readonly #isSet = column(Uint8Array);
  readonly #columns: Column<Float64Array>[];

  constructor(length: number) {
    this.#columns = Array.from({ length }, () => column(Float64Array));
  }

  set(index: number, values: readonly number[] | undefined): void {
    if (values === undefined) return;
    this.#isSet.set(index, 1);
    this.#columns.forEach((each, at) => each.set(index, values[at] as number));
  }

  at(index: number): number[] | undefined {
    return this.#isSet.at(index) === 0 ? undefined : this.#columns.map((each) => each.at(index));
  }
}
