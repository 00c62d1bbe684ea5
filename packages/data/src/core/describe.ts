import { readable } from '@circlet/common';
import type { Items, Part } from '../contract.ts';

/** Returns the sizes of the splits, such as `: 45 train, 27 validation`, or '' if there are none. */
export function describeParts(items: Items): string {
  if (items.at(0)?.part === undefined) return '';
  const counts = new Map<Part, number>();
  for (const { part } of items) if (part !== undefined) counts.set(part, (counts.get(part) ?? 0) + 1);
  return counts.size === 0 ? '' : `: ${[...counts].map(([part, count]) => `${count} ${part}`).join(', ')}`;
}

/** Returns a key that is equal for class names that differ only in letter case, Unicode form, surrounding spaces or a number's `.0`. */
export function looseClassKey(name: string): string {
  return withoutZeroFraction(name.normalize('NFC').trim().toLowerCase());
}

/** Turns `1.0` into `1`, as it was before pandas or a spreadsheet stored it as a float. `007` is not such a number. */
export function withoutZeroFraction(name: string): string {
  return name.replace(/^(-?(?:0|[1-9]\d*))[.,]0+$/, '$1');
}

/** Warns of near-identical class names. They may be typos or distinct classes (`a` and `A`), so they stay separate. */
export function similarClassWarnings(classes: readonly string[]): string[] {
  const firstOf = new Map<string, string>();
  const pairs: string[] = [];
  for (const name of classes) {
    const first = firstOf.get(looseClassKey(name));
    if (first === undefined) firstOf.set(looseClassKey(name), name);
    else pairs.push(readable(`"${first}" and "${name}"`, 100));
  }
  if (pairs.length === 0) return [];
  const examples = `${pairs.slice(0, 3).join(', ')}${pairs.length > 3 ? ` and ${pairs.length - 3} more` : ''}`;
  return [
    `class names that differ only in letter case, spaces, Unicode form or a final .0 are separate classes: ${examples}`,
  ];
}
