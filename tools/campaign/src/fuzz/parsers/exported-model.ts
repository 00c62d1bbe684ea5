import '@tensorflow/tfjs-backend-cpu';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { initialBuffers, initialParameters, iresnet } from '@circlet/backbone';
import { folder } from '@circlet/embedder/folder';
import { exportNetwork } from '@circlet/weights';
import { env } from '@tensorflow/tfjs-core';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import { mutateTree, printTree, type Tree, treeOf } from '../value-tree.ts';
import type { Random } from '../../random.ts';

/**
 * The name is a plain string, so that the compiler does not follow the import into browser types that this project
 * lacks.
 */
const EMBEDDER: string = '@circlet/embedder';
interface Embedder {
  readonly dimension: number;
  embed(images: readonly object[]): Promise<Float32Array[]>;
  dispose(): void;
}

/** The network is one channel wide, so that embedding an image is fast. */
const network = iresnet({ depth: 18, widthMultiplier: 1 / 64, inputShape: [16, 16, 1], embeddingDimension: 2 });
const metadata = {
  ...{ 'circlet.mean': '127.5', 'circlet.deviation': '127.5', 'circlet.kernel': 'linear', 'circlet.fit': 'fill' },
  'circlet.recipe': 'name: tiny\n',
};
const IMAGE = { width: 5, height: 4, data: Uint8Array.from({ length: 20 }, (_, at) => 12 * at) };

export const exportedModelParser: FuzzedParser = {
  name: 'exported-model',
  reads: 'exported model (TensorFlow.js), and an embedding by it',
  sources: ['load-embedder', 'network-input', 'folder'].map((file) => `/packages/recognition/embedder/dist/${file}.js`),
  inputs: 2_000,
  limits: { ...SMALL, ms: 2_000, processBytes: 512 * 2 ** 20 },
  async open(place) {
    env().set('PROD', true); // no advice to install another backend
    const { loadEmbedder } = (await import(EMBEDDER)) as { loadEmbedder(source: object): Promise<Embedder> };
    const path = join(place, 'model');
    const values = new Map([...initialParameters(network, 1), ...initialBuffers(network)]);
    const tensors = new Map(
      [...network.parameters, ...network.buffers].map(({ name, shape }) => [
        name,
        { shape, values: values.get(name) as Float32Array },
      ]),
    );
    await exportNetwork(path, network, tensors, { format: 'tfjs', fold: true, version: '0', metadata });
    const weightsFile = readdirSync(path).find((name) => name.endsWith('.bin')) ?? '';
    const model = treeOf(JSON.parse(readFileSync(join(path, 'model.json'), 'utf8')));
    const weights = readFileSync(join(path, weightsFile));
    return {
      make: (random) => mutateModel(model, weights, random),
      isPastHeader: (_input, error) => !(error instanceof Error && /JSON/.test(error.message)),
      async feed(input) {
        const [text = '', bytes = ''] = splitParts(input);
        writeFileSync(join(path, 'model.json'), text);
        writeFileSync(join(path, weightsFile), bytes);
        const embedder = await loadEmbedder(folder(path));
        try {
          const [row] = await embedder.embed([IMAGE]);
          const length = Math.hypot(...(row ?? []));
          assertInvariant(Math.abs(length - 1) < 1e-3, `an embedding of length ${length}`);
          assertInvariant(row?.length === embedder.dimension, 'an embedding has another dimension than the model says');
        } finally {
          embedder.dispose();
        }
      },
      isDocumented: (error) => /^CIRCLET_EMBEDDER_/.test(String((error as { code?: unknown }).code)),
    };
  },
};

/**
 * Mutates each part of the model equally often. Otherwise most mutations would hit the graph's nodes, where few matter
 * before it runs.
 */
function mutateModel(model: Tree, weights: Buffer, random: Random): Buffer {
  const described = (): Buffer => Buffer.from(printTree(mutatePart(model, random)));
  const whole = (): Buffer => Buffer.from(printTree(model));
  const [text, bytes] = random.pick([
    () => [described(), weights],
    () => [described(), weights],
    () => [described(), weights],
    () => [mutateBytes(whole(), random), weights],
    () => [whole(), mutateBytes(weights, random)],
  ])() as [Buffer, Buffer];
  return joinParts([text, bytes]);
}

function mutatePart(model: Tree, random: Random): Tree {
  if (model.kind !== 'mapping' || random.isTrue(0.1)) return mutateTree(model, random);
  const at = random.below(model.entries.length);
  const entries = model.entries.map(([key, value], index) =>
    index === at ? ([key, mutateTree(value, random)] as const) : ([key, value] as const),
  );
  return { ...model, entries };
}
