/** A priority queue by time. Items with equal times leave in insertion order, so a simulation is repeatable. */
export interface TimedQueue<Item> {
  /** Adds an item at a time in any unit. */
  add(at: number, item: Item): void;
  takeFirst(): { readonly at: number; readonly item: Item } | undefined;
}

interface Entry<Item> {
  readonly at: number;
  readonly item: Item;
  readonly order: number;
}

export function timedQueue<Item>(): TimedQueue<Item> {
  // This is a binary min-heap: the children of index i are at 2i + 1 and 2i + 2.
  const heap: Entry<Item>[] = [];
  let order = 0;
  return {
    add(at, item) {
      const entry: Entry<Item> = { at, item, order: order++ };
      let index = heap.length;
      while (index > 0) {
        const parent = Math.floor((index - 1) / 2);
        const above = heap[parent] as Entry<Item>;
        if (!isBefore(entry, above)) break;
        heap[index] = above;
        index = parent;
      }
      heap[index] = entry;
    },
    takeFirst() {
      const first = heap[0];
      const last = heap.pop();
      if (last === undefined || heap.length === 0) return first;
      // The last entry replaces the root and sifts down, each time past the earlier of the two children.
      let index = 0;
      for (let child = 1; child < heap.length; child = 2 * index + 1) {
        const rightChild = heap[child + 1];
        if (rightChild !== undefined && isBefore(rightChild, heap[child] as Entry<Item>)) child++;
        const below = heap[child] as Entry<Item>;
        if (!isBefore(below, last)) break;
        heap[index] = below;
        index = child;
      }
      heap[index] = last;
      return first;
    },
  };
}

function isBefore(a: Entry<unknown>, b: Entry<unknown>): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}
