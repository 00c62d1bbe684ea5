// Each command may replace its own earlier output, and nothing else.
import { appendFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { writeSafetensors } from '@circlet/checkpoint';
import { EXIT } from '@circlet/common';
import { parseRecipe } from '@circlet/recipe';
import { failure } from '@circlet/testing/matchers';
import { firstInTest } from '@circlet/testing/cases';
import { buildNetwork } from '@circlet/training/network';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { parseOptions, parserOf } from '../src/cli/command.ts';
import { loadCommand } from '../src/cli/commands.ts';
import { withdrawScores } from '../src/cluster/job/run-files.ts';
import { runDirectoryAt } from '../src/cluster/run-folder/run-directory.ts';
import { trainedRun } from './support/trained-run.ts';

const root = mkdtempSync(join(tmpdir(), 'circlet-outputs-'));
const at = (...names: string[]): string => join(root, ...names);
const RECIPE = `name: tiny
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 8 }
losses: [{ kind: pair-circle, gamma: 32, margin: 0.25 }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;

/** Runs a command line, in which `@` stands for the test's folder. */
async function circlet(line: string, code: number = EXIT.OK): Promise<void> {
  const [name = '', ...words] = line.split(' ').map((word) => word.replace('@', `${root}/`));
  const command = await loadCommand(name);
  const flags = parseOptions<object>(parserOf(name, command), command, words);
  const operands = words.filter((word) => !word.startsWith('--'));
  expect(await command.run(flags as never, operands)).toBe(code);
}

async function expectKept(file: string, line: string): Promise<void> {
  const before = readFileSync(at(file));
  await expect(circlet(line)).rejects.toThrow(failure({}, at(file)));
  expect(readFileSync(at(file)).equals(before)).toBe(true);
}

function put(file: string, text: string): void {
  mkdirSync(dirname(at(file)), { recursive: true });
  writeFileSync(at(file), text);
}

const run = await trainedRun();
const REPORT = `report ${run.folder} --skip-embeddings`;
const EXPORT = 'export --model=@model --format';
const IMPORT = 'import --weights=@theirs.safetensors --recipe=@tiny.yaml';

beforeAll(async () => {
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  put('tiny.yaml', RECIPE);
  for (let item = 0; item < 8; item++) put(`photos/c${item % 2}/${item}.pgm`, `P5 1 1 255\n${item}`);
  const { parameters, buffers } = buildNetwork(parseRecipe(RECIPE).model);
  const ones = (shape: readonly number[]) => new Float32Array(shape.reduce((a, b) => a * b, 1)).fill(1);
  const tensors = [...parameters, ...buffers].map(({ name, shape }) => [name, { shape, values: ones(shape) }] as const);
  await writeSafetensors(at('theirs.safetensors'), new Map(tensors), { format: 'circlet' });
  await circlet(`${IMPORT} --out=@model`);
});

afterAll(() => {
  vi.restoreAllMocks();
  run[Symbol.dispose]();
  rmSync(root, { recursive: true });
});

const REPEATABLE = [
  ['a.onnx', `${EXPORT}=onnx --out=@a.onnx`],
  ['a.safetensors', `${EXPORT}=safetensors --out=@a.safetensors`],
  ['saved/saved_model.pb', `${EXPORT}=savedmodel --out=@saved`],
  ['web/model.json', `${EXPORT}=tfjs --out=@web`],
  ['site/index.html', `${EXPORT}=tfjs --page --out=@site`],
  ['sheet.jpg', 'inspect @photos --skip-copies --sheet=@sheet.jpg'],
  ['report/index.html', `${REPORT} --out=@report`],
] as const;

describe('an output', () => {
  it.each(REPEATABLE)('replaces its own %s, but not that of a person', async (file, line) => {
    await circlet(line);
    await circlet(line);
    put(file, 'mine');
    await expectKept(file, line);
  });

  it.each([
    ['shards/group1-shard1of1.bin', `${EXPORT}=tfjs --out=@shards`],
    ['project/recipe.yaml', `${IMPORT} --out=@project`],
    ['plots/cat.png', `${REPORT} --out=@plots`],
    ['drawings/cat.svg', `${REPORT} --out=@drawings`],
    ['data/notes.txt', 'synthesize --recipe=paper/table5-cub-circle --out=@data'],
    ['notes.json', 'launch --recipe=@tiny.yaml --data=@photos --device=cpu --run-dir=@run --trace=@notes.json'],
    [
      'my.token',
      'serve --recipe=@tiny.yaml --data=@photos --run-dir=@run --bind=tcp://127.0.0.1:7000 --token-file=@my.token',
    ],
    ['figures/gradients.json', 'figures --device=cpu --skip-training --out=@figures'],
    ['parts.csv', 'evaluate --model=@model --protocol=megaface --workers=2 --curve=@parts.csv'],
  ])('keeps a person’s %s', async (file, line) => {
    put(file, 'mine');
    await expectKept(file, line);
  });

  // A worker writes these, and prints its own refusal.
  it.each([
    ['results.csv', 'evaluate --model=@model --data=@photos --protocol=verification --threads=1 --curve=@results.csv'],
    ['found.html', 'search --model=@model --index=@photos --query=@photos --threads=1 --gallery=@found.html'],
    ['labels.html', 'inspect @photos --sheet=@other.jpg --model=@model --threads=1 --gallery=@labels.html'],
  ])('replaces its own %s, but not that of a person', async (file, line) => {
    for (const repeated of firstInTest(0, [line, line])) await circlet(repeated);
    put(file, 'mine');
    await circlet(line, EXIT.USAGE);
    expect(readFileSync(at(file), 'utf8')).toBe('mine');
  });

  it('keeps its own page once a person has edited it', async () => {
    const line = `${EXPORT}=tfjs --page --out=@edited`;
    await circlet(line);
    appendFileSync(at('edited/index.html'), '<p>Ask me about this model.</p>');
    await expectKept('edited/index.html', line);
  });

  it('keeps what a person has put into the report of a run that trains on', async () => {
    using resumed = await trainedRun();
    const reports = (): string[] => readdirSync(resumed.folder).filter((name) => /^report(?!\.json)/.test(name));
    const withdraw = (): boolean => withdrawScores(runDirectoryAt(resumed.folder, null, () => new Date()));
    await circlet(`report ${resumed.folder} --skip-embeddings`);
    withdraw();
    expect(reports()).toEqual([]);
    await circlet(`report ${resumed.folder} --skip-embeddings`);
    resumed.write('report/notes.txt', 'mine');
    withdraw();
    expect(reports()).toEqual([expect.stringMatching(/^report-/)]);
    expect(readFileSync(join(resumed.folder, reports().join(), 'notes.txt'), 'utf8')).toBe('mine');
  });

  it('keeps the model, and an export that the model was fine-tuned from', async () => {
    await expectKept('model/model.safetensors', `${EXPORT}=safetensors --out=@model/model.safetensors`);
    await circlet(`${EXPORT}=onnx --out=@start.onnx`);
    await circlet(`${IMPORT} --out=@tuned --set=model.initialWeights=@start.onnx`);
    await expectKept(
      'model/model.safetensors',
      'export --model=@tuned --format=safetensors --out=@model/model.safetensors',
    );
    await expectKept('start.onnx', 'export --model=@tuned --format=onnx --out=@start.onnx');
  });
});
