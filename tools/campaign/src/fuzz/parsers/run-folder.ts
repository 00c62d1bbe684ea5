import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readRun, resumePoint, writeReport } from '@circlet/coordinator/parsers';
import { presetText } from '@circlet/recipe';
import type { Random } from '../../random.ts';
import { mutateBytes } from '../byte-mutations.ts';
import { type FuzzedParser, assertInvariant, SMALL } from '../fuzzed-parser.ts';
import { joinParts, splitParts } from '../parts.ts';
import { mutateTree, printTree, treeOf } from '../value-tree.ts';

/** This text would become an element of the page if it were not escaped. */
const MARKUP = '<i title="\'">';

/** Fuzzes the files of a run folder that the report, `--resume` and a coordinator's successor read. */
export const runFolderParser: FuzzedParser = {
  name: 'run-folder',
  reads: 'files of a run, and its report',
  sources: [
    ...['read-run', 'run-settings', 'run-files-format', 'cluster-history', 'summary-file'].map(
      (file) => `/apps/coordinator/dist/cluster/report/${file}.js`,
    ),
    '/apps/coordinator/dist/cluster/run-folder/json-file.js',
    '/apps/coordinator/dist/cluster/run-folder/run-events.js',
    '/apps/coordinator/dist/cluster/telemetry/history/history-format.js',
    '/apps/coordinator/dist/cluster/output/event-text.js',
  ],
  inputs: 5_000,
  // The report's files are hashed through a buffer of 1 MiB.
  limits: { ...SMALL, arrayBytes: 2 ** 20, processBytes: 192 * 2 ** 20 },
  open(place) {
    const folder = join(place, 'run');
    const names = Object.keys(FILES);
    mkdirSync(join(folder, 'checkpoints/step-000040'), { recursive: true });
    writeFileSync(join(folder, 'recipe.yaml'), presetText('emoji-quickstart'));
    return {
      make: mutateRun,
      isPastHeader: (_input, error) => !(error instanceof Error && /JSON|in line/.test(error.message)),
      async feed(input) {
        const parts = splitParts(input);
        names.forEach((name, index) => writeFileSync(join(folder, name), parts[index] ?? Buffer.alloc(0)));
        const { workers } = resumePoint(folder, place);
        assertInvariant((workers ?? 0) <= 1_024, `a resumed run would have ${workers} workers`);
        const options = { folder: join(place, 'report'), hourlyPrice: 2.5, withPng: false, now: new Date(0) };
        const page = readFileSync(await writeReport([readRun(folder)], options), 'utf8');
        assertInvariant(!page.includes('<i '), 'text of a run became an element of its report');
      },
      isDocumented: (error) => (error as { code?: unknown }).code === 'CIRCLET_COORDINATOR_USAGE',
    };
  },
};

/** Mutates one of the files, or occasionally two. */
function mutateRun(random: Random): Buffer {
  const parts = Object.values(FILES).map((values) => values.map((value) => JSON.stringify(value)));
  for (let left = random.pick([0, 1, 1, 1, 1, 1, 1, 2]); left > 0; left--) {
    const lines = random.pick(parts);
    const at = random.below(lines.length);
    lines[at] = printTree(mutateTree(treeOf(JSON.parse(lines[at] ?? '{}')), random));
  }
  const texts: Buffer[] = parts.map((lines) => Buffer.from(`${lines.join('\n')}\n`));
  if (random.isTrue(0.05)) {
    const at = random.below(texts.length);
    texts[at] = mutateBytes(texts[at] as Buffer, random);
  }
  return joinParts(texts);
}

const began = {
  ...{ circlet: '0.1.0', node: 'v20.20.2', workers: 2, shards: 2, threadsPerWorker: 1, gpus: ['0'] },
  ...{ resumedFrom: null, startedAt: '2026-11-27T15:00:00.000Z' },
};
const report = {
  ...{ complete: true, steps: 40, epochs: 1.3, workers: 2, threadsPerWorker: 1, precision: 'fp32', trainSeconds: 40 },
  ...{ imagesPerSecond: 128, modelStep: 40, parameters: 2_930_560, engine: MARKUP, conventions: [MARKUP] },
  ...{ scores: { recallAt1: 0.61, mapAtR: 0.3 }, rawPixels: { recallAt1: 0.3 } },
  versions: { circlet: '0.1.0', node: 'v20.20.2' },
  data: { classes: 610, images: 4_080, notes: [MARKUP], skipped: [MARKUP] },
};

const STEP_COLUMNS = [
  ...['step', 'seconds', 'workers', 'loss', 'lossLeast', 'lossMost', 'learningRate', 'gradientNorm', 'imagesPerSecond'],
  ...['meanPositive', 'meanNegative'],
  ...['positive', 'negative'].flatMap((kind) => [5, 25, 50, 75, 95].map((level) => `${kind}${level}`)),
];
const series = (names: readonly string[], ...steps: readonly number[]): object => ({
  ...{ stride: 1, lastCount: 1 },
  columns: Object.fromEntries(names.map((name) => [name, name === 'step' ? steps : steps.map((step) => step / 7)])),
});
const history = {
  format: 1,
  steps: series(STEP_COLUMNS, 10, 20, 40),
  validations: series(['step', 'recallAt1', 'recallAt8', 'mapAtR'], 40),
  work: {
    ...{ images: 5_120, workerSeconds: 80, processorSeconds: 62, flops: 3e12, limitPerWorker: 8e10 },
    phaseSeconds: { gradients: 24, apply: 8 },
  },
};

const time = '2026-11-27T15:00:05.000Z';
const events = [
  { time, event: 'worker joined', host: MARKUP, pid: 1, joined: 1, expected: 2 },
  { time, event: 'training', engine: MARKUP, totalSteps: 80, firstStep: 0 },
  { time, event: 'worker lost', rank: 1, host: 'a', reason: MARKUP, code: 'CIRCLET_WORKER_BUG' },
  { time, event: 'generation committed', generation: 2, workers: 1, isHealed: true },
  { time, event: 'replicas differed', step: 9, outcome: 'healed', ranks: [1] },
  { time, event: 'hang is over', seconds: 3 },
  { time, event: 'failed', message: MARKUP },
];

const scores = {
  ...{ rocAuc: 0.9, equalErrorRate: 0.1, numPositive: 12, numNegative: 60, conventions: [MARKUP] },
  roc: { falseAccept: [0.001, 0.01, 1], trueAccept: [0.2, 0.5, 1] },
  tarAtFar: [{ far: 0.01, tar: 0.5, resolvable: false }],
  cmc: [0.5, 0.75, 1],
  bins: { positive: [0, 0, 0.5, 0.5], negative: [0.25, 0.25, 0.5, 0] },
};
const sheet = { jpeg: '/9j/2Q==', tile: 16, columns: 2 };
const row = { name: MARKUP, margin: 0.5, neighbours: [{ name: MARKUP, isRight: false, cosine: 0.9 }] };
const summary = {
  ...{ format: 1, images: 4, ofImages: 8, classes: 2, scores, untrained: scores, rawPixels: scores },
  map: {
    ...{ classes: ['a', MARKUP], sheet },
    pca: { x: [0, 1], y: [1, 0], shares: [0.5, 0.25] },
    umap: { x: [1, 1], y: [0, 1] },
  },
  gallery: { sheet, best: [row], worst: [row] },
};

/** The JSON lines of each file. */
const FILES: Readonly<Record<string, readonly object[]>> = {
  'run.json': [began],
  'report.json': [report],
  'history.json': [history],
  'events.jsonl': events,
  'summary.json': [summary],
};
