import { failure } from '@circlet/testing/matchers';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { readYaml } from '../src/index.ts';

it.each([
  'a: &a { x: 1, y: 2 }\nb: { y: 3, <<: *a }',
  'a: &a { x: 1 }\nb: &b { x: 2, y: 2 }\nc: [{ <<: [*a, *b], z: 3 }]',
  'a: &a { x: { deep: 1 } }\nb: &b { <<: *a, y: 2 }\nc: { <<: *b, x: { other: 1 } }',
  '<<: { x: 1 }',
])('merges as the YAML library does in %j', (text) => {
  expect(readYaml(text)).toEqual(parse(text, { merge: true }));
});

const doubling = Array.from({ length: 40 }, (_, at) => `k${at + 1}: &k${at + 1} { <<: [*k${at}, *k${at}] }`);

it.each([
  ['a: { <<: 5 }', 'merge key'],
  ['a: &a { <<: *a }', 'nested'],
  [['k0: &k0 { x: 1 }', ...doubling].join('\n'), 'aliases'],
])('refuses the merge %#', (text, word) => {
  expect(() => readYaml(text)).toThrow(failure('CIRCLET_RECIPE_INVALID', word));
});
