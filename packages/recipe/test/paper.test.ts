import { isMap, isScalar, isSeq, LineCounter, parseDocument, type Scalar, visit } from 'yaml';
import { describe, expect, it } from 'vitest';
import { formatRecipe, paperNames, parseRecipe, presetText, microBatchCount } from '../src/index.ts';

/** What may stand behind a value: the paper; a repository (owner/name) or another paper, and what of it; or a reason of ours. */
const SOURCE = /# (?:paper(?:: .+)?|borrowed: (?:[\w-]+\/[\w.-]+|arXiv:[\d.]+), .+|ours: .+)$/;

/** They are what a recipe is called, not values of it. */
const NO_VALUES: readonly string[] = ['name', 'description'];

/** Lines of a recipe with a value on them, whatever the value is nested in. */
function linesOfValues(text: string): readonly string[] {
  const lineCounter = new LineCounter();
  const lines = new Set<number>();
  visit(parseDocument(text, { lineCounter }), {
    Pair(_, { key, value }) {
      if (NO_VALUES.includes(String((key as Scalar).value))) return visit.SKIP;
      if (!isMap(value) && !isSeq(value)) lines.add(lineCounter.linePos((key as Scalar).range?.[0] ?? 0).line);
      return undefined;
    },
    Seq(_, { items }) {
      for (const item of items) if (isScalar(item)) lines.add(lineCounter.linePos(item.range?.[0] ?? 0).line);
    },
  });
  return [...lines].map((line) => text.split('\n')[line - 1] ?? '');
}

describe.each(paperNames().map((name) => [name, presetText(name)] as const))('%s', (name, text) => {
  it('is valid, so is its effective form, and eight workers have shards', () => {
    const recipe = parseRecipe(text);
    expect(`paper/${recipe.name}`).toBe(name);
    expect(parseRecipe(formatRecipe(recipe))).toEqual(recipe);
    expect(microBatchCount(recipe, 8)).toBe(8);
  });

  it('cites the source of every value', () => {
    const lines = linesOfValues(text);
    expect(lines.length).toBeGreaterThan(15);
    expect(lines.filter((line) => !SOURCE.test(line))).toEqual([]);
  });

  it("resizes like its reference implementation, with PIL's filters, and stretches only re-ID images", () => {
    expect(parseRecipe(text).data.resize).toEqual({
      kernel: /-mgn-|-lifted-structure$/.test(name) ? 'pil-bicubic' : 'pil-bilinear',
      fit: name.includes('table5') ? 'cover' : 'fill',
      ...(/table5-.*-(circle|multi-similarity)$/.test(name) && { cropFraction: 0.886 }),
    });
  });

  it('has batch norms that are independent of the world size if its reference implementation uses one GPU', () => {
    const { batchNorm } = parseRecipe(text).model;
    expect(batchNorm).toBe(name.includes('table5') ? 'frozen' : name.includes('table4') ? 'synchronised' : 'per-shard');
  });

  it('clips, samples and starts as the reference for its table does', () => {
    const { optimizer, data, freezeBackbone } = parseRecipe(text);
    const isComparedReid = /table4-.*-(circle|am-softmax)/.test(name);
    expect(optimizer.clipHead).toBe(/table[123]/.test(name) ? true : undefined);
    expect(freezeBackbone.steps).toBe(isComparedReid ? 1000 : 0);
    if (isComparedReid) expect(data.sampler).toMatchObject({ P: 4, K: 16 });
  });

  it('has the loss that its name and the paper say', () => {
    const [loss, ...others] = parseRecipe(text).losses;
    expect(others.map(({ kind }) => kind)).toEqual(name.endsWith('-triplet') ? ['triplet'] : []);
    const isRow = (row: string): boolean => name.endsWith(`-${row}`);
    expect(loss).toMatchObject(
      isRow('am-softmax')
        ? { kind: 'am-softmax', scale: 64, margin: 0.35 }
        : isRow('arcface')
          ? { kind: 'arcface', scale: 64, margin: 0.5 }
          : !isRow('circle')
            ? {
                kind: name.replace(
                  /.*-(softmax|normface|lifted-structure|multi-similarity|abe|hdc|bier)(-triplet)?$/,
                  '$1',
                ),
              }
            : name.includes('table5')
              ? { kind: 'pair-circle', gamma: 80, margin: 0.4 }
              : { kind: 'class-circle', gamma: name.includes('table4') ? 128 : 256, margin: 0.25 },
    );
  });
});

it.each([
  ['cars', 0.01],
  ['cub', 1e-4],
  ['sop', 0.01],
])("HDC has its authors' rate and weight on %s", (set, learningRate) => {
  expect(parseRecipe(presetText(`paper/table5-${set}-hdc`))).toMatchObject({
    optimizer: { learningRate },
    losses: [{ negativeWeight: 10 }],
  });
});

// The other rows of Tables 4 and 5 quote other papers' results, so their recipes follow those papers.
it.each(paperNames().filter((name) => /table[123].*(?<!-circle)$|-am-softmax$|-multi-similarity$/.test(name)))(
  '%s differs from its row for Circle loss only in the loss',
  (name) => {
    const circle = name.replace(/(am-softmax|softmax|normface|arcface|multi-similarity)$/, 'circle');
    const settingsOf = (each: string) => ({ ...parseRecipe(presetText(each)), name: '', description: '', losses: [] });
    expect(circle).not.toBe(name);
    expect(settingsOf(name)).toEqual(settingsOf(circle));
  },
);
