// What the commands and the server's page do to an index, beyond the methods that it promises to programs.
import { groupLabel, nextGroupNumber } from '@circlet/common/group-label';
import type { Calibrator } from './calibrator.ts';
import type { EnrolmentWarning, ImageIndex, IndexModel, Suspect } from './contract.ts';
import { dismiss } from './dismissals.ts';
import type { Enrol } from './enrol.ts';
import { IndexInputError } from './errors.ts';
import { checkedIds, checkedLabel } from './inputs.ts';
import { checkSpelling } from './label-warnings.ts';
import { type LonePictures, lonePictures } from './lone-pictures.ts';
import { type PhotoKeys, photoKeys } from './photo-keys.ts';
import type { Selection, Store } from './store.ts';

/**
 * The edits take a label together with ids. They then change only those of the items that still have the label, so a
 * client with an outdated view does no more than it has shown. All but `split` return the number of changed items.
 */
interface Curator {
  relabel(how: 'rename' | 'merge' | 'move', which: Selection, label: string): Promise<number>;
  /** Moves items to a new unnamed group, and returns its label. */
  split(which: Selection): Promise<string>;
  /** Returns items to the label that their last rename, merge, move or split took them from, as if that never was. */
  undo(which: Selection, former: string): Promise<number>;
  remove(which: Selection): Promise<number>;
  /** Records that a suspect, given by its two items, is no mistake. */
  dismiss(kind: Suspect['kind'], id: number, otherId: number): Promise<void>;
  checkSpelling(label: string): Promise<EnrolmentWarning[]>;
  photoKeys(): Promise<PhotoKeys>;
  readonly alone: LonePictures;
  readonly thresholds: Pick<Calibrator, 'settle'>;
}

export const curators: WeakMap<ImageIndex, Curator> = new WeakMap();

export function curatorOf(index: ImageIndex): Curator {
  return curators.get(index) as Curator;
}

export function curator(store: Store, model: IndexModel, enrol: Enrol, thresholds: Calibrator): Curator {
  return {
    thresholds,
    async relabel(how, which, label) {
      const [selection, to] = [checkedSelection(which), checkedLabel(label)];
      const count = await store.relabel(selection, to, how === 'rename' && selection.label === to ? 'merge' : how);
      if (count > 0 || how === 'move') return count;
      throw new IndexInputError(
        selection.ids === undefined
          ? `The index has no label '${selection.label}'. List its labels to see how they are spelt.`
          : `None of these items has the label '${selection.label}'. List the items to see their labels.`,
      );
    },
    async split(which) {
      const label = groupLabel(nextGroupNumber(await store.groupLabels()));
      if ((await store.relabel(checkedSelection(which), label, 'split')) > 0) return label;
      throw new IndexInputError('The index has none of these items. List its items to see their ids.');
    },
    undo: async (which, former) => await store.undoRelabel(checkedSelection(which), checkedLabel(former)),
    remove: async (which) => await store.remove(checkedSelection(which)),
    async dismiss(kind, id, otherId) {
      const items = await store.list({ ids: checkedIds([id, otherId]) });
      const [item, other] = [id, otherId].map((sought) => items.find((found) => found.id === sought));
      if (item !== undefined && other !== undefined && item.label !== other.label) {
        return await dismiss(store, kind, item, other);
      }
      throw new IndexInputError('These are not two items of different labels. List the suspects again.');
    },
    checkSpelling: (label) => checkSpelling(store, checkedLabel(label)),
    photoKeys: () => photoKeys(store, model),
    alone: lonePictures(store, model, enrol),
  };
}

/** A selection without ids needs its label, because it would otherwise mean every item. */
function checkedSelection({ label, ids }: Selection): Selection {
  if (ids === undefined) return { label: checkedLabel(label) };
  return { label: label === undefined ? label : checkedLabel(label), ids: checkedIds(ids) };
}
