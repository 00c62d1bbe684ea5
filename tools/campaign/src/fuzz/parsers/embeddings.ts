import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  embeddingFiles,
  type EmbeddingSettings,
  findModel,
  openEmbeddings,
  openEmbeddingsFile,
  resultLines,
} from '@circlet/worker/parsers';
import type { Random } from '../../random.ts';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';
import { problemOf, sentenceProblem } from '../verdict.ts';

// Shapes: B = rows, D = dimension.

const LAYOUTS = ['npy', 'safetensors', 'jsonl'] as const;
type Layout = (typeof LAYOUTS)[number];

interface Sample {
  readonly layout: Layout;
  readonly about: Buffer;
  /** The file that names each row's image. It is empty for JSON Lines, whose rows include their names. */
  readonly items: Buffer;
  readonly embeddings: Buffer;
}

/** Fuzzes an embeddings file with its description and its list of images. */
export const embeddingsParser: FuzzedParser = {
  name: 'embeddings',
  reads: 'embeddings that are searched, with description and names',
  sources: ['search/embedding-index', 'embed/about', 'embed/json-lines'].map(
    (file) => `/packages/recognition/inference/dist/${file}.js`,
  ),
  inputs: 2_000,
  // Lines are read a megabyte at a time.
  limits: { ...SMALL, arrayBytes: 2 ** 20 },
  async open(place) {
    const samples = await Promise.all(LAYOUTS.map((layout) => sampleOf(join(place, `valid.${layout}`), layout)));
    return {
      make: (random) => mutateEmbeddings(random.pick(samples), random),
      isPastHeader: (_input, error) =>
        !(
          error instanceof Error && /it is not (valid JSON|a description)|it should have \d+ bytes/.test(error.message)
        ),
      async feed(input) {
        const [ending = '', about = '', items = '', embeddings = ''] = splitParts(input);
        const path = join(place, `e.${LAYOUTS.find((layout) => layout === ending.toString()) ?? 'npy'}`);
        const files = embeddingFiles(path);
        writeFileSync(files.about, about);
        writeFileSync(path, embeddings);
        if (files.items !== null) writeFileSync(files.items, items);
        const index = openEmbeddingsFile(path);
        const { rows, dimension, model } = index.about;
        let values = 0;
        for await (const block of index.blocks()) values += block.length;
        assertInvariant(values === rows * dimension, 'there are other rows than its description says');
        const [query] = (await index.itemsOf(new Set(rows === 0 ? [] : [0]))).values();
        for (const line of query === undefined ? [] : resultLines([{ query, neighbours: [] }])) {
          assertInvariant(sentenceProblem(line) === null, `a result is no line: ${sentenceProblem(line)}`);
        }
        assertSearchable(model.path);
      },
      isDocumented,
    };
  },
};

/** Looks for the model that the description names. A missing one must also get a well-formed message. */
function assertSearchable(path: string): void {
  try {
    findModel(path);
  } catch (error) {
    const problem = problemOf(error, { isDocumented });
    assertInvariant(problem === null, `of its model it says what is no sentence: ${problem}`);
  }
}

function isDocumented(error: unknown): boolean {
  return /^CIRCLET_WORKER_(USAGE|EMBEDDINGS_DAMAGED)$/.test(String((error as { code?: unknown }).code));
}

function mutateEmbeddings({ layout, about, items, embeddings }: Sample, random: Random): Buffer {
  const isListed = layout === 'jsonl';
  const [named, stored] = random.pick([
    () => [items, embeddings],
    () => [items, embeddings],
    () => (isListed ? [items, mutateLine(embeddings, random)] : [mutateLine(items, random), embeddings]),
    () => (isListed ? [items, mutateBytes(embeddings, random)] : [mutateBytes(items, random), embeddings]),
    () => [items, mutateBytes(embeddings, random)],
  ])() as [Buffer, Buffer];
  const isSame = named === items && stored === embeddings;
  const described =
    isSame && random.isTrue(0.9)
      ? printTree(mutateTree(treeOf(JSON.parse(about.toString())), random))
      : about.toString();
  // The description's length is usually repaired, so that the mutation gets past that check.
  const text = isSame || random.isTrue(0.1) ? described : described.replace(/("bytes": ?)\d+/, `$1${stored.length}`);
  const whole = random.isTrue(0.05) ? mutateBytes(Buffer.from(text), random) : Buffer.from(text);
  return joinParts([Buffer.from(layout), whole, named, stored]);
}

function mutateLine(text: Buffer, random: Random): Buffer {
  const lines = text.toString().trimEnd().split('\n');
  const at = random.below(lines.length);
  const changed = printTree(mutateTree(treeOf(JSON.parse(lines[at] ?? '{}')), random));
  return Buffer.from(`${lines.with(at, changed).join('\n')}\n`);
}

async function sampleOf(path: string, layout: Layout): Promise<Sample> {
  const settings: EmbeddingSettings = {
    ...{ layout, dimension: 3, unitLength: true, mirrored: false, precision: 'fp32' },
    model: { sha256: 'a1', path: '/run/model.safetensors' },
    data: { name: 'set', path: '/set', kind: 'auto', fingerprint: 'f1', images: 2 },
  };
  await using output = await openEmbeddings(path, settings);
  const images = [0, 1].map((item) => ({ item, id: `a/${item}.png`, class: 'a' }));
  const rows_BD = Float32Array.from({ length: 6 }, (_, value) => value / 7);
  await output.append({ next: 2, items: images, rows_BD, broken: [], numZero: 0 });
  await output.finish();
  const { about, items } = embeddingFiles(path);
  return {
    layout,
    about: readFileSync(about),
    items: items === null ? Buffer.alloc(0) : readFileSync(items),
    embeddings: readFileSync(path),
  };
}
