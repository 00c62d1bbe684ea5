import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { failure, type Named, naming, workerUsageError } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { jsonLines } from '../../src/embed/json-lines.ts';
import type { LayoutName } from '../../src/embed/layout.ts';
import { openEmbeddings } from '../../src/embed/unfinished.ts';
import { MAX_EMBEDDING_LINE_BYTES } from '../../src/limits.ts';
import { openEmbeddingsFile } from '../../src/search/embedding-index.ts';
import { allValues, blocksFrom, DIMENSION, settingsOf } from '../embed/support/blocks.ts';

let folder = '';
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'circlet-index-'))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const LAYOUTS: readonly LayoutName[] = ['npy', 'safetensors', 'jsonl'];
const values = allValues();
const damaged = (...named: readonly Named[]): Error => failure('CIRCLET_WORKER_EMBEDDINGS_DAMAGED', ...named);

async function write(layout: LayoutName): Promise<string> {
  const path = join(folder, `e.${layout}`);
  await using output = await openEmbeddings(path, settingsOf(layout), { saveEveryMs: Infinity });
  for (const block of blocksFrom(0)) await output.append(block);
  await output.finish();
  return path;
}

/** Puts other bytes in a file, of the same length. */
function spoil(path: string, from: string, to: string): void {
  const text = readFileSync(path, 'latin1');
  expect(text).toContain(from);
  writeFileSync(path, text.replace(from, to), 'latin1');
}

async function allOf(
  path: string,
  blockValues?: number,
): Promise<{ readonly sizes: number[]; readonly all: number[] }> {
  const blocks: Float32Array[] = [];
  for await (const block of openEmbeddingsFile(path, blockValues).blocks()) blocks.push(block);
  return { sizes: blocks.map(({ length }) => length / DIMENSION), all: blocks.flatMap((block) => [...block]) };
}

describe.each(LAYOUTS)('an index of .%s', (layout) => {
  it('comes back as it was written, in blocks of any size', async () => {
    const path = await write(layout);
    for (const [blockValues, sizes] of [
      [1, Array<number>(19).fill(1)],
      [5 * DIMENSION, [5, 5, 5, 4]],
      [19 * DIMENSION, [19]],
      [undefined, [19]],
    ] as const) {
      expect(await allOf(path, blockValues)).toEqual({ sizes, all: [...values] });
    }
  });

  it('knows the images of its rows', async () => {
    const items = blocksFrom(0).flatMap((block) => block.items);
    const index = openEmbeddingsFile(await write(layout));
    const found = await index.itemsOf(new Set([0, 7, 18]));
    expect([...found]).toEqual([0, 7, 18].map((row) => [row, items[row]]));
    expect((await index.itemsOf(new Set())).size).toBe(0);
    await expect(index.itemsOf(new Set([19]))).rejects.toThrow(damaged('.jsonl', 19));
  });

  it('is reported as damaged if its size has changed', async () => {
    const path = await write(layout);
    const { size } = statSync(path);
    appendFileSync(path, 'x');
    expect(() => openEmbeddingsFile(path)).toThrow(damaged(path, size, size + 1));
  });

  it('needs its metadata file', async () => {
    const path = await write(layout);
    writeFileSync(`${path}.json`, '{"rows":1}');
    expect(() => openEmbeddingsFile(path)).toThrow(damaged(`${path}.json`, 'circlet-embeddings-1'));
    writeFileSync(`${path}.json`, '{"rows":');
    expect(() => openEmbeddingsFile(path)).toThrow(damaged(`${path}.json`, 'JSON'));
    rmSync(`${path}.json`);
    expect(() => openEmbeddingsFile(path)).toThrow(workerUsageError('--index', `${path}.json`));
    rmSync(path);
    expect(() => openEmbeddingsFile(path)).toThrow(workerUsageError('--index', path));
  });
});

describe('a damaged index', () => {
  it('allocates no memory for more rows than its file can hold', async () => {
    const path = await write('jsonl');
    spoil(`${path}.json`, `"dimension": ${DIMENSION}`, '"dimension": 1000000000000000');
    expect(() => openEmbeddingsFile(path)).toThrow(damaged(path, 19, 1e15));
  });

  it.each([
    ['npy', '(19, 3)', '(19, 4)'],
    ['safetensors', '"F32"', '"F64"'],
  ] as const)('as .%s is known by its header', async (layout, from, to) => {
    const path = await write(layout);
    spoil(path, from, to);
    await expect(allOf(path)).rejects.toThrow(damaged(path, 'header', 19, 3));
  });

  it.each([
    ['"embedding":[', '"embeddinG":[', damaged('line 1', 3)],
    ['}\n', ']\n', damaged('line 1', 'JSON')],
  ])('as JSON lines is known by the line: %s', async (from, to, says) => {
    const path = await write('jsonl');
    spoil(path, from, to);
    await expect(allOf(path)).rejects.toThrow(says);
  });

  it('is detected if its list of images is incomplete', async () => {
    const path = await write('npy');
    spoil(`${path}.items.jsonl`, '"item":0', '"itEm":0');
    await expect(openEmbeddingsFile(path).itemsOf(new Set([0]))).rejects.toThrow(
      damaged(`${path}.items.jsonl`, 'line 1'),
    );
    rmSync(`${path}.items.jsonl`);
    await expect(openEmbeddingsFile(path).itemsOf(new Set([0]))).rejects.toThrow(damaged(`${path}.items.jsonl`));
  });

  it('reports the system error if it cannot be read', async () => {
    const path = await write('npy');
    rmSync(`${path}.items.jsonl`);
    mkdirSync(`${path}.items.jsonl`);
    await expect(openEmbeddingsFile(path).itemsOf(new Set([0]))).rejects.toMatchObject({
      code: 'CIRCLET_WORKER_USAGE',
      message: naming('--index', `${path}.items.jsonl`, 'EISDIR'),
    });
  });

  it('stops reading at an overlong line', async () => {
    const path = join(folder, 'lines');
    const read = async (text: string): Promise<unknown[]> => {
      writeFileSync(path, text);
      const lines: unknown[] = [];
      for await (const line of jsonLines(path)) lines.push(line);
      return lines;
    };
    expect(await read('1\n"zwei"\n')).toEqual([1, 'zwei']);
    expect(await read('')).toEqual([]);
    await expect(read('1\n2')).rejects.toThrow(damaged(path, 'line 2'));
    await expect(read(' '.repeat(MAX_EMBEDDING_LINE_BYTES + 2 ** 20))).rejects.toThrow(
      damaged(path, 'line 1', MAX_EMBEDDING_LINE_BYTES),
    );
  });
});
