import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { embeddingFiles, type EmbeddingSettings, openEmbeddings, openEmbeddingsFile } from '@circlet/worker/parsers';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import type { Random } from '../../random.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';

const DIMENSION = 3;
const LAYOUTS = ['npy', 'jsonl'] as const;
const FILES = ['progress.json', 'embeddings', 'items', 'broken'];

/** Fuzzes the partial output from which an interrupted `circlet embed` resumes. */
export const unfinishedEmbeddingsParser: FuzzedParser = {
  name: 'unfinished-embeddings',
  reads: 'half of a file of embeddings, gone on with',
  sources: ['unfinished', 'saved-progress'].map((file) => `/packages/recognition/inference/dist/embed/${file}.js`),
  inputs: 1_000,
  limits: { ...SMALL, arrayBytes: 2 ** 20 },
  async open(place) {
    const halves = await Promise.all(LAYOUTS.map((layout) => half(join(place, `half.${layout}`), layout)));
    return {
      make(random) {
        const at = random.below(LAYOUTS.length);
        return joinParts([Buffer.of(at), ...mutateHalf(halves[at] as readonly Buffer[], random)]);
      },
      isPastHeader: (_input, error) => !(error instanceof Error && /is not valid JSON/.test(error.message)),
      async feed(input) {
        const [number = Buffer.of(0), ...parts] = splitParts(input);
        const layout = LAYOUTS[number[0] ?? 0] ?? 'npy';
        const folder = join(place, 'output');
        rmSync(folder, { recursive: true, force: true });
        const path = join(folder, `e.${layout}`);
        const { unfinished } = embeddingFiles(path);
        mkdirSync(unfinished, { recursive: true });
        FILES.forEach((name, index) => writeFileSync(join(unfinished, name), parts[index] ?? Buffer.alloc(0)));
        {
          await using output = await openEmbeddings(path, settingsOf(layout));
          assertInvariant(output.next <= 2, `it goes on behind the last image, at ${output.next}`);
          for (let item = output.next; item < 2; item++) await output.append(blockOf(item));
          await output.finish();
        }
        assertInvariant(
          readdirSync(folder).every((name) => name.startsWith('e.')),
          'it has written something else',
        );
        const index = openEmbeddingsFile(path);
        let values = 0;
        for await (const block of index.blocks()) values += block.length;
        assertInvariant(values === index.about.rows * DIMENSION, 'there are other rows than its description says');
      },
      isDocumented: (error) => /^CIRCLET_WORKER_/.test(String((error as { code?: unknown }).code)),
    };
  },
};

function settingsOf(layout: (typeof LAYOUTS)[number]): EmbeddingSettings {
  return {
    ...{ layout, dimension: DIMENSION, unitLength: true, mirrored: false, precision: 'fp32' },
    model: { sha256: 'a1', path: '/run/model.safetensors' },
    data: { name: 'set', path: '/set', kind: 'auto', fingerprint: 'f1', images: 2 },
  };
}

function blockOf(item: number) {
  const items = [{ item, id: `a/${item}.png`, class: 'a' }];
  return { next: item + 1, items, rows_BD: new Float32Array(DIMENSION).fill(item + 0.5), broken: [], numZero: 0 };
}

/** Returns the files of an output whose process was killed after the first image. */
async function half(path: string, layout: (typeof LAYOUTS)[number]): Promise<readonly Buffer[]> {
  const { unfinished } = embeddingFiles(path);
  {
    await using output = await openEmbeddings(path, settingsOf(layout), { saveEveryMs: 0 });
    await output.append(blockOf(0));
  }
  const files = FILES.map((name) => readFileSync(join(unfinished, name)));
  rmSync(unfinished, { recursive: true });
  return files;
}

function mutateHalf([progress, ...files]: readonly Buffer[], random: Random): readonly Buffer[] {
  const changed = random.isTrue(0.75)
    ? Buffer.from(printTree(mutateTree(treeOf(JSON.parse(String(progress))), random)))
    : (progress as Buffer);
  const at = random.below(files.length);
  const bytes = files[at] as Buffer;
  return [
    random.isTrue(0.03) ? mutateBytes(changed, random) : changed,
    ...(random.isTrue(0.25) ? files.with(at, mutateBytes(bytes, random)) : files),
  ];
}
