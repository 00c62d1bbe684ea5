import { holdOut } from '@circlet/data';
import { firstInTest } from '@circlet/testing/cases';
import { expect, it } from 'vitest';
import { chooseSplit, chooseValidation } from '../../src/operations/auto-recipe/choose-split.ts';
import type { InheritedSides } from '../../src/operations/auto-recipe/hold-out-rules.ts';
import { listedDataset } from '../support/listed-dataset.ts';

const numbered = (count: number): string[] => Array.from({ length: count }, (_, index) => `c${index}`);
const words = (count: number): string[] =>
  numbered(count).map((name) => name.replace(/\d/g, (digit) => 'aeioubcdfg'.charAt(Number(digit))));

/** Returns the classes on each side, as a worker derives them from the chosen recipe. */
function sidesOf(names: readonly string[], inherited?: InheritedSides) {
  const classes = names.toSorted();
  const dataset = listedDataset(
    classes.map(() => 6),
    classes,
  );
  const split = chooseSplit(dataset, {}, inherited);
  const { rule, classEvery = 0, by = 'class' } = chooseValidation(split);
  const { train, unseen } = holdOut(dataset, { unseenEvery: 0, unseenBy: 'class', ...rule }, 'test');
  const last = holdOut(train, { ...rule, unseenEvery: classEvery, unseenBy: by }, 'validation');
  return {
    seen: train.classes,
    test: unseen?.classes ?? [],
    validation: last.unseen?.classes ?? [],
    numTrainedImages: last.train.items.length,
    reason: split.reason,
  };
}

it.each(firstInTest(1, [words, numbered]))(
  'never holds out a class that it trained when there were fewer (%#)',
  (namesOf) => {
    const trained = new Set<string>();
    for (const count of [12, 13, 14, 16, 18, 25, 40, 100, 400, 3000]) {
      const { seen, test } = sidesOf(namesOf(count));
      expect(test.filter((name) => trained.has(name))).toEqual([]);
      expect(test.length).toBeGreaterThanOrEqual(3);
      expect(test.length).toBeLessThanOrEqual(count / 2);
      for (const name of seen) trained.add(name);
    }
  },
);

it('holds nothing out while most images are in unnamed groups', () => {
  const groups = Array.from({ length: 20 }, (_, index) => `group-${index + 1}`);
  expect(sidesOf([...groups, ...numbered(5)])).toMatchObject({ seen: { length: 25 }, test: [] });
  expect(sidesOf([...groups, ...numbered(30)]).test).not.toEqual([]);
});

it('keeps the held-out and the validation classes when others are added before them', () => {
  const [before, after] = [sidesOf(numbered(60)), sidesOf([...numbered(60), 'a', 'b'])];
  expect(before.test).toHaveLength(15);
  for (const side of ['test', 'validation'] as const) {
    expect(after[side].filter((name) => name.startsWith('c'))).toEqual(before[side]);
  }
  expect(before.validation.filter((name) => before.test.includes(name))).toEqual([]);
});

it('keeps the sides that the classes inherit, and validates on none that is trained', () => {
  const old = numbered(40);
  const heldOut = old.filter((_, index) => index % 4 === 3);
  const inherited = { trained: new Set(old.filter((name) => !heldOut.includes(name))), heldOut: new Set(heldOut) };
  const { test, validation } = sidesOf(numbered(80), inherited);
  expect(test.filter((name) => old.includes(name))).toEqual(heldOut.toSorted());
  expect(validation.length).toBeGreaterThanOrEqual(5);
  expect(validation.filter((name) => old.includes(name))).toEqual([]);
});

it.each([
  [42, 0],
  [43, 2],
  [45, 3],
])('validates on images of the few new classes, if there are two (%i classes)', (count, numValidated) => {
  const old = numbered(40);
  const heldOut = old.filter((_, index) => index % 4 === 3);
  const inherited = { trained: new Set(old.filter((name) => !heldOut.includes(name))), heldOut: new Set(heldOut) };
  const { seen, validation, numTrainedImages } = sidesOf(numbered(count), inherited);
  expect(validation).toHaveLength(numValidated);
  expect(validation.filter((name) => old.includes(name))).toEqual([]);
  expect(numTrainedImages).toBe(6 * seen.length - 2 * numValidated);
});

it('says so if the starting model has trained every class', () => {
  const { reason } = sidesOf(numbered(20), { trained: new Set(numbered(20)), heldOut: new Set() });
  expect(reason).toContain('already trained on 20 of these classes');
});
