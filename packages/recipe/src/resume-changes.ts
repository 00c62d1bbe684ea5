import { flattenRecipe } from '@circlet/common/internal';
import type { Recipe } from './recipe.ts';
import { RESUME_RULES, type ResumeRule } from './resume-rules.ts';

/** A key whose value differs between a saved run and its continuation. */
export interface ResumeChange {
  readonly key: string;
  /** The key with both values, as in `epochs 4 → 8`. */
  readonly text: string;
  readonly rule: ResumeRule;
}

/** These optional keys mean the same when they are left out. Leaving a key out also equals `null` and `[]`. */
const IMPLICIT_VALUES: Readonly<Record<string, unknown>> = {
  'model.linearProbe': false,
  'model.whitening': false,
  'batch.spreadClasses': false,
  'batch.shuffle': false,
  'data.faces': false,
  'data.weight': 1,
  'data.normalization.bgr': false,
  'data.resize.shrinkOnLoad': false,
  'data.resize.cropFraction': 1,
  'movingAverage.buffers': false,
  'schedule.dropsInWarmup': false,
  'freezeBackbone.keepStatistics': false,
  'validation.metric': 'recallAt1',
};

/** Returns a recipe's values as JSON, by dotted key. Two recipes that mean the same have the same entries. */
export function explicitValues(recipe: Recipe): Map<string, string> {
  const entries = [...flattenRecipe(recipe)].map(([key, value]) => [key, JSON.stringify(value)] as const);
  return new Map(entries.filter(([key, json]) => json !== '[]' && json !== JSON.stringify(IMPLICIT_VALUES[key])));
}

/** An ONNX graph is a value of a recipe too. */
const MAX_SHOWN_CHARACTERS = 200;

/** Lists the keys in which a resumed run's recipe differs from the saved one, each with the rule that applies. */
export function resumeChanges(before: Recipe, after: Recipe): ResumeChange[] {
  const [old, next] = [explicitValues(before), explicitValues(after)];
  return [...new Set([...old.keys(), ...next.keys()])].flatMap((key) => {
    const [from, to] = [old, next].map((values) => values.get(key) ?? JSON.stringify(IMPLICIT_VALUES[key]) ?? 'none');
    if (from === to) return [];
    // A test ensures that the last rule of every key has no condition.
    const rule = rulesOfKey(key).find(({ when }) => when?.holds(before, after) ?? true) as ResumeRule;
    return [
      { key, text: `${key} ${[from, to].map((text) => text?.slice(0, MAX_SHOWN_CHARACTERS)).join(' → ')}`, rule },
    ];
  });
}

/** Returns the rules that name a dotted key, in the order in which they are tried. */
export function rulesOfKey(key: string): ResumeRule[] {
  return RESUME_RULES.filter(({ keys }) => isNamedBy(keys, key));
}

/** Tells whether one of the patterns, which are written as in a rule's `keys`, names a dotted key. */
export function isNamedBy(patterns: readonly string[], key: string): boolean {
  const general = key.replace(/\.\d+(?=\.|$)/g, '.N');
  return patterns.some((pattern) =>
    pattern.endsWith('.*') ? `${general}.`.startsWith(pattern.slice(0, -1)) : pattern === general,
  );
}
