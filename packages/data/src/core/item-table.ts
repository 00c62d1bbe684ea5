import type { Item, Items } from '../contract.ts';

/**
 * Returns an array-like view that creates each item on access, so that a large data set needs no object for each image.
 * @param itemAt Creates the item for an index. Its `id` may be a getter, because it is seldom read.
 */
export function itemTable(length: number, itemAt: (index: number) => Item): Items {
  return {
    length,
    at: (index) => (index >= 0 && index < length ? itemAt(index) : undefined),
    forEach(visit) {
      for (let index = 0; index < length; index++) visit(itemAt(index), index);
    },
    map: (transform) => Array.from({ length }, (_, index) => transform(itemAt(index), index)),
    keys: () => new Array(length).keys(),
    *entries() {
      for (let index = 0; index < length; index++) yield [index, itemAt(index)];
    },
    *[Symbol.iterator]() {
      for (let index = 0; index < length; index++) yield itemAt(index);
    },
  };
}

/** These are an item's class, camera (`sourceIndex`) and split (`part`). */
export type ItemLabels = Omit<Item, 'id'>;

export function labelsOfItem({ classIndex, sourceIndex, part }: Item): ItemLabels {
  return { classIndex, ...(sourceIndex !== undefined && { sourceIndex }), ...(part !== undefined && { part }) };
}

/**
 * An object whose `id` is computed on access. The getter is an own property, so that `{ ...item }` copies the id. All
 * instances share one getter function, because V8 would otherwise store each of them as a slow dictionary.
 */
class LazyId {
  static readonly #ID: PropertyDescriptor = {
    enumerable: true,
    get(this: LazyId): string {
      return this.#idOf();
    },
  };
  declare readonly id: string;
  readonly #idOf: () => string;

  constructor(idOf: () => string) {
    this.#idOf = idOf;
    Object.defineProperty(this, 'id', LazyId.#ID);
  }
}

/** Creates an item whose `id` is computed on access. */
export function lazyItem(idOf: () => string, labels: ItemLabels): Item {
  return Object.assign(new LazyId(idOf), labels);
}
