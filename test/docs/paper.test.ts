import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { paperNames, parseRecipe, presetText } from '@circlet/recipe';

// docs/paper.md has a row for every recipe of the paper's tables, with the numbers that the recipe says are the paper's.

const text = readFileSync(join(import.meta.dirname, '../../docs/paper.md'), 'utf8');
const rows = [...text.matchAll(/^\| `(paper\/[\w-]+)` +\| (.*?) +\|$/gm)].map(([, recipe, paper]) => ({
  recipe,
  paper,
}));

/** `Table 1, ResNet34, Softmax. MegaFace in the paper, rank-1 / TAR at FAR 1e-6, 92.36 / 92.72.` → the numbers. */
function numbersOf(name: string): string | undefined {
  return / ([\d.]+(?: \/ [\d.]+)+)\.$/.exec(parseRecipe(presetText(name)).description)?.[1];
}

it('has exactly one row for every recipe', () => {
  const named = rows.map(({ recipe }) => recipe);
  expect(named.toSorted()).toEqual(paperNames());
});

it.each(paperNames())("%s has the paper's numbers in its row", (name) => {
  expect(numbersOf(name)).toBeDefined();
  expect(rows.find(({ recipe }) => recipe === name)?.paper).toBe(numbersOf(name));
});
