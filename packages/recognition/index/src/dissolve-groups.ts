// Grouping with a given threshold makes the unnamed groups anew. Their items first go back to their photos' records.
import { groupNumber } from '@circlet/common/group-label';
import { fingerprintOfFile } from '@circlet/data/copies';
import type { ImageReads } from '@circlet/data/internal';
import { isSamePart } from './embed-photos.ts';
import { imageBytes } from './inputs.ts';
import type { Entry, ItemsByPhoto } from './known-photos.ts';
import type { PhotoRecord } from './photo-records.ts';

/**
 * Returns the items to remove, and the records that take their embeddings. A group stays if the user has edited it, or
 * if one of its photos is not among those that are being grouped (`pathOf`).
 */
export async function dissolveGroups(
  items: ItemsByPhoto,
  records: ReadonlyMap<string, PhotoRecord>,
  pathOf: ReadonlyMap<string, string>,
  reads: ImageReads,
): Promise<{ ids: number[]; changed: Entry[] }> {
  const kept = new Set<string>();
  for (const [key, parts] of items) {
    for (const { label, formerLabels = [], metadata } of parts) {
      const isEdited = groupNumber(label) === null || formerLabels.length > 0 || Object.keys(metadata).length > 0;
      if (isEdited || !pathOf.has(String(key))) for (const one of [label, ...formerLabels]) kept.add(one);
    }
  }
  const ids: number[] = [];
  const changed: Entry[] = [];
  for (const [key, path] of pathOf) {
    const freed = (items.get(key) ?? []).filter(({ label }) => !kept.has(label));
    if (freed.length === 0) continue;
    const record = records.get(key) as PhotoRecord;
    const parts = freed.map(({ vector, box, landmarks }) => ({
      vector,
      ...(box && { box }),
      ...(landmarks && { landmarks }),
    }));
    const alone = [...record.alone, ...parts];
    const enrolled = record.enrolled.filter((other) => !parts.some((part) => isSamePart(part, other)));
    const fingerprint = record.fingerprint ?? (await fingerprintOfFile(await imageBytes(path, reads)));
    ids.push(...freed.map(({ id }) => id));
    changed.push([key, { ...record, alone, enrolled, path, fingerprint, isNew: true }]);
  }
  return { ids, changed };
}
