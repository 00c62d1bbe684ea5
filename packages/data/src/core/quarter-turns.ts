import type { Item } from '../contract.ts';
import { digestOf, imageDataset, type ImageDataset, type ImageLocation } from './image-dataset.ts';
import { labelsOfItem, itemTable, lazyItem } from './item-table.ts';

const TURNS = [0, 1, 2, 3] as const;

/**
 * Adds every class rotated by 90, 180 and 270 degrees as three new classes. This helps with characters and other
 * drawings, which have few classes (Santoro et al., Meta-Learning with Memory-Augmented Neural Networks, ICML 2016).
 */
export function withQuarterTurns(dataset: ImageDataset): ImageDataset {
  const { items, classes, name } = dataset;
  const turnOf = (index: number): (typeof TURNS)[number] => TURNS[Math.floor(index / items.length)] ?? 0;
  const named = (text: string, turn: number): string => (turn === 0 ? text : `${text}, turned by ${90 * turn}°`);
  return imageDataset({
    ...dataset,
    name: `${name} (and turned)`,
    classes: TURNS.flatMap((turn) => classes.map((className) => named(className, turn))),
    items: itemTable(TURNS.length * items.length, (index) => {
      const turn = turnOf(index);
      const item = items.at(index % items.length) as Item;
      const classIndex = turn * classes.length + item.classIndex;
      return lazyItem(() => named(item.id, turn), { ...labelsOfItem(item), classIndex });
    }),
    notes: [
      ...dataset.notes,
      `each class rotated by 90°, 180° and 270° counts as a new class: ${TURNS.length * classes.length} classes to train`,
    ],
    fingerprint: digestOf(`circlet-quarter-turns-1\n${dataset.fingerprint}`),
    reads: dataset.reads,
    locate(index): ImageLocation {
      const location = dataset.locate(index % items.length);
      const turn = turnOf(index);
      return turn === 0 ? location : { ...location, quarterTurns: turn };
    },
  });
}
