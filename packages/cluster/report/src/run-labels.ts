import { type Difference, recipeDifference } from './recipe-difference.ts';
import type { RunFacts } from './run-facts.ts';

/** A recipe key in which runs differ, with a short name and each run's value as text. */
export interface SweptKey extends Difference {
  readonly name: string;
}

const SYMBOLS: Readonly<Record<string, string>> = { gamma: 'γ', margin: 'm' };
/** More keys than these would not fit into a legend, so only those are then kept that tell further runs apart. */
const MAX_KEYS = 3;
/** A label shows the end of a longer value, which is what differs between paths. */
const MAX_VALUE_LENGTH = 20;

/** Returns the keys by which a reader tells the runs apart, with those of the losses first. */
export function sweptKeys(runs: readonly RunFacts[], maxKeys: number = MAX_KEYS): SweptKey[] {
  const all = recipeDifference(runs.map(({ recipe }) => recipe.values)).filter(({ key }) => key !== 'description');
  const orderOf = ({ key }: Difference): number => (key.startsWith('losses') ? 0 : key === 'name' ? 2 : 1);
  const sorted = all.toSorted((a, b) => orderOf(a) - orderOf(b));
  const numDistinct = (keys: readonly Difference[]): number =>
    new Set(runs.map((_, index) => JSON.stringify(keys.map(({ values }) => values[index])))).size;
  const kept: Difference[] = [];
  for (const difference of sorted) {
    const fits = sorted.length <= maxKeys && difference.key !== 'name';
    // Other code must never hide behind a setting that has changed with it.
    if (fits || difference.key === 'pluginsHash' || numDistinct([...kept, difference]) > numDistinct(kept))
      kept.push(difference);
  }
  return kept.map(({ key, values }) => {
    const isAmbiguous = kept.some((other) => other.key !== key && shortNameOf(other.key) === shortNameOf(key));
    const texts = values.map((json) => (json?.startsWith('"') === true ? (JSON.parse(json) as string) : json));
    return { key, name: isAmbiguous ? key : shortNameOf(key), values: texts };
  });
}

function shortNameOf(key: string): string {
  // The position in a list, as in `losses.0.gamma`, counts as part of the list's name.
  const [last = '', parent = ''] = key.split(/\.(?!\d+\b)/).reverse();
  if (last === 'kind') return parent.startsWith('losses') ? 'loss' : parent;
  const isSymbol = parent.startsWith('losses') && Object.hasOwn(SYMBOLS, last);
  return isSymbol ? (SYMBOLS[last] ?? last) : last;
}

/** Returns a distinct label for each run, such as `γ=256 m=0.25`. Runs that the keys do not tell apart add their folder's name. */
export function runLabels(runs: readonly RunFacts[], keys: readonly SweptKey[]): string[] {
  const shortened = (value: string): string =>
    value.length > MAX_VALUE_LENGTH ? `…${value.slice(1 - MAX_VALUE_LENGTH)}` : value;
  const labels = runs.map((_, index) =>
    keys
      .flatMap(({ name, values: { [index]: value } }) => (value == null ? [] : `${name}=${shortened(value)}`))
      .join(' '),
  );
  return labels.map((label, index) => {
    const isDistinct = label !== '' && labels.indexOf(label) === labels.lastIndexOf(label);
    return isDistinct ? label : `${label} ${runs[index]?.name ?? ''}`.trim();
  });
}
