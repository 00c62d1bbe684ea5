import { createHash } from 'node:crypto';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { initialBuffers, initialParameters } from '@circlet/backbone';
import { parseRecipe } from '@circlet/recipe';
import { workerUsageError } from '@circlet/testing/matchers';
import { buildNetwork, writeSafetensors } from '@circlet/training';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { type EmbedFlags, embedImages, type EmbedProgress } from '../../src/embed/embed.ts';
import { openEmbeddingsFile } from '../../src/search/embedding-index.ts';

const RECIPE = `
name: tiny
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: softmax }]
batch: { global: 4 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
precision: bf16
`;
const NONE = { added: 0, removed: 0, replaced: 0, renamed: 0, relabelled: 0 };

const root = mkdtempSync(join(tmpdir(), 'circlet-update-'));
const at = (name: string): string => join(root, 'work', name);
afterAll(() => rmSync(root, { recursive: true }));

beforeAll(async () => {
  writeFileSync(join(root, 'recipe.yaml'), RECIPE);
  const network = buildNetwork(parseRecipe(RECIPE).model);
  const values = new Map([...initialParameters(network, 1), ...initialBuffers(network)]);
  const tensors = [...network.parameters, ...network.buffers].map(
    ({ name, shape }) => [name, { shape, values: values.get(name) as Float32Array }] as const,
  );
  await writeSafetensors(join(root, 'model.safetensors'), new Map(tensors), { format: 'circlet' });
});

beforeEach(() => {
  rmSync(at(''), { recursive: true, force: true });
  ['a/0', 'a/1', 'b/2', 'b/3', 'c/4'].forEach((name, picture) => put(`photos/${name}.pgm`, picture));
});

/** Writes a picture. All have the same size and modification time. */
function put(name: string, picture: number): void {
  const pixels = createHash('shake256', { outputLength: 256 }).update(String(picture)).digest();
  mkdirSync(dirname(at(name)), { recursive: true });
  writeFileSync(at(name), Buffer.concat([Buffer.from('P5\n16 16\n255\n'), pixels]));
  utimesSync(at(name), 1e9, 1e9);
}

async function embed(output: string, flags: Partial<EmbedFlags> = {}, onProgress?: (done: EmbedProgress) => void) {
  const lines: string[] = [];
  const result = await embedImages(
    { model: root, images: at('photos'), output: at(output), threads: 1, ...flags },
    { print: (line) => lines.push(line), stream: { write: () => true }, ...(onProgress && { onProgress }) },
  );
  return { ...result, said: lines.join('\n') };
}

/** Asserts that a file holds what a new file of the same images would. */
async function expectCurrent(output: string, flags: Partial<EmbedFlags> = {}): Promise<void> {
  await embed('new.npy', flags);
  const [found, expected] = await Promise.all([contentsOf(output), contentsOf('new.npy')]);
  rmSync(at('new.npy'));
  expect(found.items).toEqual(expected.items);
  expect(found.values).toEqual(expected.values.map((value) => expect.closeTo(value, 5) as number));
}

async function contentsOf(output: string) {
  const index = openEmbeddingsFile(at(output));
  const values: number[] = [];
  for await (const block of index.blocks()) values.push(...block);
  return { values, items: await index.itemsOf(new Set(Array(index.about.rows).keys())) };
}

it.each(['e.npy', 'e.safetensors', 'e.jsonl', 'photos/e.jsonl', 'photos/e.npy'])(
  'updates %s after every kind of change, and embeds only new pictures',
  async (output) => {
    writeFileSync(at('photos/a/broken.pgm'), 'no image');
    await embed(output);
    expect(await embed(output)).toMatchObject({ embedded: 0, changes: null });
    put('photos/a/0.pgm', 70);
    put('photos/0/new.pgm', 71);
    put('photos/c/copy.pgm', 4);
    rmSync(at('photos/a/1.pgm'));
    rmSync(at('photos/a/broken.pgm'));
    renameSync(at('photos/b/2.pgm'), at('photos/c/2.pgm'));
    const changes = { ...NONE, added: 2, removed: 2, replaced: 1, renamed: 1 };
    expect(await embed(output)).toMatchObject({ rows: 6, broken: 0, embedded: 2, changes });
    expect(existsSync(at(`${output}.broken.jsonl`))).toBe(false);
    await expectCurrent(output);
  },
);

it('tries unreadable images again', async () => {
  writeFileSync(at('photos/a/broken.pgm'), 'no image');
  await embed('e.npy');
  writeFileSync(at('e.npy.broken.jsonl'), '{"item":2,"id":"a/broken.pgm","reason":"a decoder is not installed"}\n');
  expect((await embed('e.npy')).said).toMatch(/broken\.pgm: expected/);
});

it('follows a table’s labels and boxes', async () => {
  const flags = { images: at('photos/list.csv') };
  const table = (label: string, right: number): void =>
    writeFileSync(flags.images, `path,label,xmin,ymin,xmax,ymax\na/0.pgm,${label},0,0,9,9\na/1.pgm,y,0,0,${right},9\n`);
  table('x', 12);
  await embed('e.npy', flags);
  table('z', 13);
  expect(await embed('e.npy', flags)).toMatchObject({ embedded: 1, changes: { ...NONE, replaced: 1, relabelled: 1 } });
  await expectCurrent('e.npy', flags);
});

it('follows a folder that has moved, and keeps its file from another folder', async () => {
  await embed('e.npy');
  put('others/a/0.pgm', 9);
  await expect(embed('e.npy', { images: at('others') })).rejects.toThrow(workerUsageError(at('e.npy'), at('photos')));
  renameSync(at('photos'), at('moved'));
  put('moved/c/5.pgm', 5);
  expect(await embed('e.npy', { images: at('moved') })).toMatchObject({ rows: 6, embedded: 1 });
});

it.each(['e.npy', 'e.jsonl'])(
  '%s stays whole during an update, whose saved rows survive further changes',
  async (output) => {
    await embed(output);
    const before = await contentsOf(output);
    for (let picture = 100; picture < 400; picture++) put(`photos/b/${picture}.pgm`, picture);
    const interrupt = (): never => {
      throw new Error('interrupted');
    };
    await expect(embed(output, {}, interrupt)).rejects.toThrow('interrupted');
    expect(await contentsOf(output)).toEqual(before);
    put('photos/b/100.pgm', 999);
    expect(await embed(output)).toMatchObject({ rows: 305, embedded: 300 - 256 + 1 });
    expect(existsSync(at(`${output}.unfinished`))).toBe(false);
    await expectCurrent(output);
  },
);

it('never reuses the row of a file that was replaced while it was embedded', async () => {
  const print = (line: string): void => (line.startsWith('updating') ? put('photos/c/5.pgm', 6) : undefined);
  await embed('e.npy');
  put('photos/c/5.pgm', 5);
  await embedImages(
    { model: root, images: at('photos'), output: at('e.npy'), threads: 1 },
    { print, stream: process.stderr },
  );
  put('photos/c/6.pgm', 5);
  await embed('e.npy');
  await expectCurrent('e.npy');
});

it('computes in fp32 after a bf16 run, and never mixes precisions in a file', async () => {
  await embed('e.npy', { precision: 'bf16' });
  const inBf16 = await contentsOf('e.npy');
  const { embedded, said } = await embed('e.npy');
  expect([embedded, said]).toEqual([5, expect.stringContaining('--precision=bf16')]);
  expect(openEmbeddingsFile(at('e.npy')).about.precision).toBe('fp32');
  expect((await contentsOf('e.npy')).values).not.toEqual(inBf16.values);
});

it('computes every row of a file that has no digests', async () => {
  await embed('e.npy');
  const { checksums: _checksums, ...about } = openEmbeddingsFile(at('e.npy')).about;
  writeFileSync(at('e.npy.json'), JSON.stringify({ ...about, data: { ...about.data, content: undefined } }));
  writeFileSync(at('e.npy.items.jsonl'), readFileSync(at('e.npy.items.jsonl'), 'utf8').replace(/,"digest":"\w+"/g, ''));
  put('photos/a/0.pgm', 70);
  expect(await embed('e.npy')).toMatchObject({ embedded: 5 });
  await expectCurrent('e.npy');
});

it.each(['e.npy', 'e.npy.json'])('leaves a foreign %s alone', async (name) => {
  writeFileSync(at(name), '{"mine":1}\n');
  await expect(embed('e.npy')).rejects.toThrow(workerUsageError(at(name)));
  expect(readFileSync(at(name), 'utf8')).toBe('{"mine":1}\n');
});

it.each(['e.npy.items.jsonl', 'e.npy.broken.jsonl'])('moves a foreign %s aside', async (name) => {
  writeFileSync(at(name), '{"mine":1}\n');
  await embed('e.npy');
  expect(globSync(at(`earlier-*/${name}`)).map((path) => readFileSync(path, 'utf8'))).toEqual(['{"mine":1}\n']);
});

it('neither reuses nor replaces rows that another program has edited', async () => {
  await embed('e.npy');
  const edited = readFileSync(at('e.npy')).fill(0, 128);
  writeFileSync(at('e.npy'), edited);
  put('photos/c/5.pgm', 5);
  await expect(embed('e.npy')).rejects.toThrow(workerUsageError(at('e.npy'), 'changed'));
  expect(readFileSync(at('e.npy'))).toEqual(edited);
});
