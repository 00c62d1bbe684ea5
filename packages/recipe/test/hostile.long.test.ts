import { failure, naming } from '@circlet/testing/matchers';
import { describe, expect, it } from 'vitest';
import {
  applyOverrides,
  formatRecipe,
  MAX_RECIPE_BYTES,
  MAX_RECIPE_GRAPH_BYTES,
  parseRecipe,
  presetText,
  RecipeInvalidError,
} from '../src/index.ts';

const recipe = () => parseRecipe(presetText('emoji-quickstart'));

describe('an untrusted recipe', () => {
  it.each([
    // First, while nothing is compiled yet: a stack that was used up there ended the process.
    ['of lists within lists', '['.repeat(60_000), naming(32)],
    ['of sequences within sequences', '- '.repeat(30_000), naming(32)],
    ['larger than a recipe can be', `name: ${'x'.repeat(65_536)}`, naming(65_536, 65_542)],
    ['with too large a graph', `graph: ${'x'.repeat(MAX_RECIPE_BYTES)}`, naming(MAX_RECIPE_BYTES)],
    ['of a list that holds itself', 'name: &a [*a]', naming(32)],
    [
      'of aliases of aliases',
      `a: &a [x]\n${['b', 'c', 'd', 'e'].map((key, i) => `${key}: &${key} [${`*${'abcd'[i]},`.repeat(9)}]`).join('\n')}`,
      naming(100),
    ],
    ['of an alias of nothing', 'name: *nothing', naming('YAML', 'nothing')],
  ])('%s is rejected with a short message', (_what, text, message) => {
    expect(() => parseRecipe(text)).toThrow(RecipeInvalidError);
    expect(() => parseRecipe(text)).toThrow(failure({ code: 'CIRCLET_RECIPE_INVALID', message }));
  });

  it('may hold an ONNX graph that is larger than all the rest may be', () => {
    const onnx = { output: '12', graph: '+/0A'.repeat(MAX_RECIPE_GRAPH_BYTES / 4) };
    const model = { ...recipe().model, backbone: 'onnx', depth: 50, width: 1, initialWeights: 'a.onnx', onnx } as const;
    for (const format of [formatRecipe, JSON.stringify]) {
      expect(parseRecipe(format({ ...recipe(), model })).model.onnx).toEqual(onnx);
    }
  });

  it('lists the first twenty problems, and counts the rest', () => {
    const keys = Array.from({ length: 5_000 }, (_, index) => `k${index}: 1`).join('\n');
    const message = String(catchError(() => parseRecipe(keys)));
    expect(message.split('\n')).toHaveLength(22);
    expect(message).toEqual(naming(/\b5,?0\d\d\b/, /\b4,?9\d\d\b/));
  });

  it('cannot inject terminal escapes through its error message', () => {
    const message = String(catchError(() => parseRecipe('"\\e[2J": "\\a"')));
    expect(message).toContain(String.raw`\u001b[2J`);
  });
});

describe('an override', () => {
  it.each([
    '__proto__.polluted',
    'model.__proto__.polluted',
    'losses.__proto__.polluted',
    'constructor.prototype.polluted',
  ])('%s cannot pollute Object.prototype', (path) => {
    expect(() => applyOverrides(recipe(), { [path]: '1' })).toThrow(
      failure({ code: 'CIRCLET_RECIPE_INVALID', problems: [naming(path)] }),
    );
    expect('polluted' in {}).toBe(false);
  });

  it.each(['losses.length', 'losses.1', 'losses.-0', '__proto__'])('%s is no place in a recipe', (path) => {
    expect(() => applyOverrides(recipe(), { [path]: '4294967295' })).toThrow(
      failure({ code: 'CIRCLET_RECIPE_INVALID', problems: [naming(path)] }),
    );
  });
});

function catchError(act: () => unknown): unknown {
  try {
    act();
  } catch (error) {
    return error;
  }
  return null;
}
