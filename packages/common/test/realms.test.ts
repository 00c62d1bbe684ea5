import { readFileSync } from 'node:fs';
import { runInNewContext, runInThisContext } from 'node:vm';
import { expect, it } from 'vitest';
import { isDeepEqual, isInstance, isPlainObject } from '../src/realms.ts';

const CLASSES = [Float32Array, Uint8Array, ArrayBuffer, Map, Set, Promise, Error, SyntaxError, RangeError];
const VALUES = [
  ...['new Float32Array(1)', 'new Uint8Array(1)', 'new Uint8ClampedArray(1)', 'new ArrayBuffer(1)', 'new Map()'],
  ...['Promise.resolve()', 'new SyntaxError()', 'new (class Own extends Error {})()', 'new (class Own {})()'],
  ...['({ constructor: Map })', 'Object.create(null)', '[]', '"Error"', 'null', 'undefined'],
];

it.each(VALUES)('classifies %s from another realm as instanceof does within one', (source) => {
  const [own, foreign] = [runInThisContext(source), runInNewContext(source)] as unknown[];
  expect(CLASSES.map((type) => isInstance<unknown>(foreign, type))).toEqual(CLASSES.map((type) => own instanceof type));
  expect(isPlainObject(foreign)).toBe(source.startsWith('({'));
});

it("recognises Node's own values by the classes of another realm", () => {
  const foreign = runInNewContext('({ Uint8Array, Error })') as typeof globalThis;
  expect(isInstance(readFileSync(import.meta.filename), foreign.Uint8Array)).toBe(true);
  expect(isInstance(AbortSignal.abort().reason, foreign.Error)).toBe(true);
  expect(isInstance(new File([], 'a.jpg'), class Blob {})).toBe(true);
});

it.each([
  ['({ a: [1, { b: NaN }], c: null })', { c: null, a: [1, { b: NaN }] }, true],
  ['Float32Array.of(1, 2)', Float32Array.of(1, 2), true],
  ['Float32Array.of(1, 2)', Int32Array.of(1, 2), false],
  ['[1]', [1, 2], false],
  ['[1]', { 0: 1 }, false],
  ['({ a: undefined })', { b: undefined }, false],
  ['({ a: 1 })', { a: '1' }, false],
  ['new Map([[1, 2]])', new Map([[1, 3]]), false],
])('compares %s from another realm with %o', (source, own, isEqual) => {
  expect(isDeepEqual(runInNewContext(source), own)).toBe(isEqual);
});
