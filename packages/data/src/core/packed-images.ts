import type { Item, Items, Part } from '../contract.ts';
import { type Column, column, Dictionary, type PackedTexts, textAt, TextColumn } from './columns.ts';
import type { ImageLocation, Images } from './image-dataset.ts';
import { itemTable, type ItemLabels, lazyItem } from './item-table.ts';

/** A column stores a split as its index here. */
export const PARTS: readonly (Part | undefined)[] = [undefined, 'train', 'validation', 'test', 'query', 'gallery'];

/** Fewer items than this are plain objects in an array, which is faster to read. */
const MIN_VIEW_LENGTH = 100_000;

/** What many locations have in common, such as their kind and their container or folder. */
interface LocationForm {
  readonly shared: Readonly<Record<string, unknown>>;
  /** The properties that are numbers, each with its length if it is an array of them. */
  readonly numeric: readonly (readonly [key: string, length: number | null])[];
  /** If this is set, the path is this text followed by the item's id. */
  readonly prefix?: string;
}

/** The items and locations of a data set as plain data, with one entry in each column for each image. Final zeros are left out. */
export interface PackedImages {
  readonly ids: PackedTexts;
  readonly classIndex: Int32Array;
  /** This is the camera's index plus 1. */
  readonly source: Int32Array;
  readonly part: Uint8Array;
  /** Each form is a {@link LocationForm} as JSON. */
  readonly forms: readonly string[];
  readonly form: Int32Array;
  readonly numbers: readonly Float64Array[];
  /** If a file's path does not end with its id, this is the path's index in `paths` plus 1. */
  readonly path: Int32Array;
  readonly paths: PackedTexts;
}

export class ImagePacker {
  readonly #ids = new TextColumn();
  readonly #classIndex = column(Int32Array);
  readonly #source = column(Int32Array);
  readonly #part = column(Uint8Array);
  readonly #forms = new Dictionary();
  readonly #form = column(Int32Array);
  readonly #numbers: Column<Float64Array>[] = [];
  readonly #path = column(Int32Array);
  readonly #paths = new TextColumn();
  /** The form of a file that has nothing but a path, by the path's prefix. Nearly all images of a large set have one. */
  #plainForm = { prefix: '', index: -1 };

  /** @param location - It must be plain JSON data. */
  push({ id, classIndex, sourceIndex = -1, part }: Item, location: ImageLocation): void {
    const index = this.#ids.push(id);
    this.#classIndex.push(classIndex);
    this.#source.set(index, sourceIndex + 1);
    this.#part.set(index, PARTS.indexOf(part));
    const { kind, path } = location;
    const prefix = kind === 'file' && path.endsWith(id) ? path.slice(0, path.length - id.length) : undefined;
    if (kind === 'file' && prefix === undefined) this.#path.set(index, this.#paths.push(path) + 1);
    const isPlain = prefix !== undefined && Object.keys(location).length === 2;
    const isKnown = isPlain && this.#plainForm.index >= 0 && this.#plainForm.prefix === prefix;
    const form = isKnown ? this.#plainForm.index : this.#pushFields(index, location, prefix);
    if (isPlain && !isKnown) this.#plainForm = { prefix, index: form };
    this.#form.set(index, form);
  }

  /** Stores a location's numbers, and returns the index of its form. */
  #pushFields(index: number, location: ImageLocation, prefix: string | undefined): number {
    const shared: Record<string, unknown> = {};
    const numeric: [string, number | null][] = [];
    let slot = 0;
    for (const [key, value] of Object.entries(location) as [string, unknown][]) {
      const isArray = Array.isArray(value);
      if (isArray || typeof value === 'number') {
        numeric.push([key, isArray ? value.length : null]);
        for (const number of isArray ? (value as number[]) : [value])
          (this.#numbers[slot++] ??= column(Float64Array)).set(index, number);
      } else if (key !== 'path' || location.kind !== 'file') shared[key] = value;
    }
    return this.#forms.add(JSON.stringify({ shared, numeric, prefix }));
  }

  packed(): PackedImages {
    return {
      ids: this.#ids.packed(),
      classIndex: this.#classIndex.values(),
      source: this.#source.values(),
      part: this.#part.values(),
      forms: this.#forms.texts,
      form: this.#form.values(),
      numbers: this.#numbers.map((numbers) => numbers.values()),
      path: this.#path.values(),
      paths: this.#paths.packed(),
    };
  }
}

/** Each `locate` that {@link unpackImages} has made leads back to its columns, which need not be built again. */
const packedByLocate = new WeakMap<Images['locate'], PackedImages>();

export function packImages({ items, locate }: Images): PackedImages {
  const known = packedByLocate.get(locate);
  if (known !== undefined) return known;
  const packer = new ImagePacker();
  items.forEach((item, index) => packer.push(item, locate(index)));
  return packer.packed();
}

/** Returns a view of packed images. */
export function unpackImages(packed: PackedImages): Images {
  const forms = packed.forms.map((json) => JSON.parse(json) as LocationForm);
  const locate = (index: number): ImageLocation => {
    const { shared, numeric, prefix } = forms[packed.form[index] ?? 0] as LocationForm;
    const location = { ...shared };
    const pathNumber = packed.path[index] ?? 0;
    if (pathNumber > 0) location['path'] = textAt(packed.paths, pathNumber - 1);
    else if (prefix !== undefined) location['path'] = prefix + textAt(packed.ids, index);
    let slot = 0;
    const nextNumber = (): number => packed.numbers[slot++]?.[index] ?? 0;
    for (const [key, length] of numeric)
      location[key] = length === null ? nextNumber() : Array.from({ length }, nextNumber);
    return location as unknown as ImageLocation;
  };
  packedByLocate.set(locate, packed);
  return { items: itemsOf(packed), locate };
}

function itemsOf({ ids, classIndex, source, part: parts }: PackedImages): Items {
  const labelsAt = (index: number): ItemLabels => {
    const [sourceIndex, part] = [(source[index] ?? 0) - 1, PARTS[parts[index] ?? 0]];
    return {
      classIndex: classIndex[index] as number,
      ...(sourceIndex >= 0 && { sourceIndex }),
      ...(part !== undefined && { part }),
    };
  };
  const { length } = classIndex;
  if (length < MIN_VIEW_LENGTH)
    return Array.from({ length }, (_, index) => ({ id: textAt(ids, index), ...labelsAt(index) }));
  return {
    ...itemTable(length, (index) => lazyItem(() => textAt(ids, index), labelsAt(index))),
    classIndices: classIndex,
  };
}
