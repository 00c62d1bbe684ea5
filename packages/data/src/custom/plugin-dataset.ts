import { statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isInstance } from '@circlet/common/internal/realms';
import {
  callPlugin,
  describeValue,
  findDefinition,
  optionsFor,
  type OptionValues,
  pluginFailure,
} from '@circlet/plugins';
import type { Item } from '../contract.ts';
import { readOr } from '../core/disk-faults.ts';
import { fingerprintOf, imageDataset, type ImageDataset, type ImageLocation } from '../core/image-dataset.ts';
import type { StoredImage } from '../formats/prepared/record.ts';
import type { DatasetDefinition, DatasetItem, RawImage } from './define.ts';

const SPLITS: readonly unknown[] = ['train', 'validation', 'test', 'query', 'gallery'];
const KEYS = ['label', 'path', 'id', 'split', 'camera'];

/**
 * Opens a data set that a user's plugin defines, by listing and checking its items. `source` is the value of `--data`,
 * and `recipeOptions` is `data.options` in the recipe. @throws PluginError (`CIRCLET_PLUGIN_FAILED`)
 */
export async function openPluginDataset(
  definition: DatasetDefinition,
  source: string,
  recipeOptions?: OptionValues,
): Promise<ImageDataset> {
  const { name } = definition;
  const options = optionsFor(definition, recipeOptions);
  const listed = await listItems(definition, source, options);
  const isSourceFile = fileSize(source) !== null;
  const folder = isSourceFile ? dirname(source) : source;
  const classes = indexNames(listed.map(({ label }) => label));
  const cameras = indexNames(listed.flatMap(({ camera }) => camera ?? []));
  const items = listed.map(({ path, id = path, label, split, camera }): Item => ({
    id: String(id),
    classIndex: classes.get(String(label)) as number,
    ...(camera === undefined ? {} : { sourceIndex: cameras.get(String(camera)) as number }),
    ...(split === undefined ? {} : { part: split }),
  }));
  const sizeOf = (index: number): number => {
    const { path } = listed[index] as DatasetItem;
    if (path === undefined) return 0;
    const size = fileSize(resolve(folder, path));
    if (size !== null) return size;
    throw pluginFailure(definition, `lists ${resolve(folder, path)} as item ${index}, but there is no such file.`);
  };
  const classNames = [...classes.keys()];
  return imageDataset({
    name,
    classes: classNames,
    items,
    sources: [...cameras.keys()],
    notes: [`${name}: ${classes.size} classes, ${items.length} images`],
    fingerprint: fingerprintOf(classNames, items, sizeOf),
    locate(index) {
      const { path, id } = listed[index] as DatasetItem;
      if (path !== undefined) return { kind: 'file', path: resolve(folder, path) };
      return { kind: 'plugin', path: source, dataset: name, options, id: String(id) };
    },
  });
}

/**
 * Reads an image with a plugin's `read`. An error that `read` throws passes through. A system error such as EIO is then
 * retried, and any other makes the image count as corrupt.
 * @throws PluginError if `read` returns something that is not an image
 */
export async function readPluginImage(location: Extract<ImageLocation, { kind: 'plugin' }>): Promise<StoredImage> {
  const { dataset, id, path, options } = location;
  const definition = findDefinition<DatasetDefinition>('dataset', dataset, /* built-in definitions */ []);
  const image: unknown = await definition.read?.(id, { source: path, options });
  if (isInstance(image, Uint8Array))
    return { kind: 'encoded', bytes: Buffer.from(image.buffer, image.byteOffset, image.length) };
  const { data, height = 0, width = 0, channels } = (image ?? {}) as Partial<RawImage>;
  const hasSize =
    [height, width].every((side) => Number.isInteger(side) && side > 0) && (channels === 1 || channels === 3);
  if (hasSize && isBytes(data) && data.length === height * width * channels) {
    // The copy keeps augmentation from changing what the plugin may hand out again.
    return { kind: 'pixels', pixels: { height, width, channels, values: new Uint8Array(data) } };
  }
  throw pluginFailure(
    definition,
    `returned ${describeValue(image)} from read. Return the bytes of an image file, or { data, height, width, channels } with 1 or 3 channels and a Uint8Array of height × width × channels values.`,
  );
}

export function isBytes(value: unknown): value is Uint8Array {
  return isInstance(value, Uint8Array) || isInstance(value, Uint8ClampedArray);
}

async function listItems(definition: DatasetDefinition, source: string, options: OptionValues): Promise<DatasetItem[]> {
  const items: DatasetItem[] = [];
  const ids = new Set<string>();
  await callPlugin(definition, async () => {
    const listing: unknown = await definition.open({ source, options });
    const isObject = typeof listing === 'object' && listing !== null;
    if (!isObject || !(Symbol.iterator in listing || Symbol.asyncIterator in listing)) {
      const problem = `returned ${describeValue(listing)} from open. Return or yield items { path, label }.`;
      throw pluginFailure(definition, problem);
    }
    for await (const item of listing as AsyncIterable<DatasetItem>) {
      const problem = validateItem(item, items[0] ?? item, definition.read !== undefined, ids);
      if (problem !== null)
        throw pluginFailure(definition, `lists an invalid item at index ${items.length}: ${problem}.`);
      ids.add(String(item.id ?? item.path));
      items.push({ ...item });
    }
  });
  if (items.length === 0)
    throw pluginFailure(definition, `lists no items in "${source}". Check --data and data.options.`);
  return items;
}

function validateItem(item: DatasetItem, first: DatasetItem, canRead: boolean, ids: Set<string>): string | null {
  if (typeof item !== 'object' || item === null) return `expected { path, label }, got ${describeValue(item)}`;
  const unknown = Object.keys(item).find((key) => !KEYS.includes(key));
  if (unknown !== undefined) return `unknown key ${unknown}; expected ${KEYS.join(', ')}`;
  const { label, path, id = path, split, camera } = item;
  const isName = (value: unknown): boolean => (typeof value === 'string' && value !== '') || Number.isFinite(value);
  if (!isName(label)) return `expected a string or a number as label, got ${describeValue(label)}`;
  const isReadable = path === undefined ? canRead : typeof path === 'string';
  if (!isReadable) {
    return `expected a path, or an id and a read function in the definition, got ${describeValue(path)} as path`;
  }
  if (!isName(id)) return `expected a string or a number as id, got ${describeValue(id)}`;
  if (ids.has(String(id))) return `${String(id)} is listed twice`;
  if (split !== undefined && !SPLITS.includes(split))
    return `expected ${SPLITS.join(', ')} as split, got ${describeValue(split)}`;
  if (camera !== undefined && !isName(camera))
    return `expected a string or a number as camera, got ${describeValue(camera)}`;
  const inconsistentKey = (['split', 'camera'] as const).find(
    (key) => (item[key] === undefined) !== (first[key] === undefined),
  );
  return inconsistentKey === undefined ? null : `either all items have a ${inconsistentKey}, or none`;
}

/** Numbers the distinct names in sorted order. Numbers sort by value, before all strings. */
function indexNames(values: readonly (string | number)[]): Map<string, number> {
  const distinct = [...new Set(values)];
  const numbers = distinct.filter((value) => typeof value === 'number').sort((a, b) => a - b);
  const names = new Set([...numbers.map(String), ...distinct.filter((value) => typeof value === 'string').sort()]);
  return new Map([...names].map((name, index) => [name, index]));
}

function fileSize(path: string): number | null {
  const stats = readOr(() => statSync(path), null);
  return stats?.isFile() === true ? stats.size : null;
}
