// Each command replaces its own earlier output. Any other file stays, or moves aside.
import {
  appendFileSync,
  cpSync,
  existsSync,
  globSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { writeSafetensors } from '@circlet/checkpoint';
import { EXIT } from '@circlet/common';
import { writeOutput } from '@circlet/common/internal';
import { onFolderWarning } from '@circlet/common/internal/folders';
import { parseRecipe } from '@circlet/recipe';
import { failure } from '@circlet/testing/matchers';
import { firstInTest } from '@circlet/testing/cases';
import { buildNetwork } from '@circlet/training/network';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { parseOptions, parserOf } from '../src/cli/command.ts';
import { loadCommand } from '../src/cli/commands.ts';
import { keepChosenModel, withdrawScores } from '../src/cluster/job/run-files.ts';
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

/** Returns the texts of the files of that name which have moved aside. */
const movedAside = (file: string): string[] =>
  globSync(join(dirname(at(file)), 'earlier-*', basename(file))).map((path) => readFileSync(path, 'utf8'));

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
  it.each(REPEATABLE)('replaces its own %s, and moves an edited one aside', async (file, line) => {
    await circlet(line);
    await circlet(line);
    expect(movedAside(file)).toEqual([]);
    appendFileSync(at(file), 'mine');
    const warn = vi.fn();
    using _warnings = onFolderWarning(warn);
    await circlet(line);
    expect(movedAside(file)).toEqual([expect.stringMatching(/mine$/)]);
    expect(warn.mock.calls).toEqual([[expect.stringContaining(at(file))]]);
  });

  it('replaces its own file with other contents, and needs no companion for that', async () => {
    mkdirSync(at('single'));
    for (const flags of ['', ' --fold']) await circlet(`${EXPORT}=onnx --out=@single/a.onnx${flags}`);
    expect(readdirSync(at('single'))).toEqual(['a.onnx']);
  });

  it('removes the drafts that its own kind has left, and no others', async () => {
    const left = ['.tfjs.circlet-7.partial/model.json', 'model.json.circlet-7.partial', 'a.onnx.circlet-7.partial'];
    for (const name of left) put(`left/${name}`, 'draft');
    await circlet(`${EXPORT}=tfjs --out=@left`);
    expect(left.filter((name) => existsSync(at(`left/${name}`)))).toEqual(['a.onnx.circlet-7.partial']);
  });

  it('shares a folder with outputs of other kinds', async () => {
    for (const format of ['tfjs', 'savedmodel']) await circlet(`${EXPORT}=${format} --out=@both`);
    expect(readdirSync(at('both'))).toEqual(expect.arrayContaining(['model.json', 'saved_model.pb']));
  });

  it.each([
    ['project/recipe.yaml', `${IMPORT} --out=@project`],
    ['data/notes.txt', 'synthesize --recipe=paper/table5-cub-circle --out=@data'],
    [
      'my.token',
      'serve --recipe=@tiny.yaml --data=@photos --run-dir=@run --bind=tcp://127.0.0.1:7000 --token-file=@my.token',
    ],
  ])('is refused for a person’s %s', async (file, line) => {
    put(file, 'mine');
    await expectKept(file, line);
  });

  // A worker writes these.
  it.each([
    ['results.csv', 'evaluate --model=@model --data=@photos --protocol=verification --threads=1 --curve=@results.csv'],
    ['found.html', 'search --model=@model --index=@photos --query=@photos --threads=1 --gallery=@found.html'],
    ['labels.html', 'inspect @photos --sheet=@other.jpg --model=@model --threads=1 --gallery=@labels.html'],
  ])('moves a person’s %s aside, and replaces its own', async (file, line) => {
    put(file, 'mine');
    for (const repeated of firstInTest(1, [line, line])) await circlet(repeated);
    expect(movedAside(file)).toEqual(['mine']);
  });

  it.each([
    ['photos/c0/0.pgm', 'inspect @photos --sheet=@photos/c0/0.pgm'],
    ['tiny.yaml', 'launch --recipe=@tiny.yaml --data=@photos --workers=1 --check --trace=@tiny.yaml'],
    ['step/model.safetensors', `${EXPORT}=safetensors --out=@step/model.safetensors`],
    ['photos/c0/2.pgm', 'evaluate --model=@model --data=@photos --protocol=verification --curve=@photos/c0/2.pgm'],
  ])('does not move %s, which an input or a checkpoint needs', async (file, line) => {
    for (const name of ['state.json', 'model.safetensors']) put(`step/${name}`, 'checkpoint');
    const before = readFileSync(at(file));
    expect(await circlet(line, EXIT.USAGE).then(() => at(file), String)).toContain(at(file));
    expect(readFileSync(at(file))).toEqual(before);
  });

  it.skipIf(process.platform === 'win32')('fills a prepared file in place, and writes through a link', async () => {
    writeFileSync(at('private.jpg'), '', { mode: 0o600 });
    symlinkSync('private.jpg', at('link.jpg'));
    await circlet('inspect @photos --skip-copies --sheet=@link.jpg');
    const first = statSync(at('private.jpg'));
    expect([first.size > 0, first.mode & 0o777]).toEqual([true, 0o600]);
    await circlet('inspect @photos --skip-copies --unseen-every=0 --sheet=@link.jpg');
    expect([lstatSync(at('link.jpg')).isSymbolicLink(), movedAside('private.jpg')]).toEqual([true, []]);
    // A file that is mounted into a container cannot be replaced by a rename.
    expect(statSync(at('private.jpg'))).toMatchObject({ ino: first.ino, mode: first.mode });
  });

  it('keeps the earlier output as its own when a write fails halfway', async () => {
    function* untilTheDiskIsFull() {
      yield 'half';
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    }
    mkdirSync(at('full'));
    await writeOutput(at('full/roc.csv'), 'first');
    await expect(writeOutput(at('full/roc.csv'), untilTheDiskIsFull() as never)).rejects.toThrow('no space left');
    expect(readFileSync(at('full/roc.csv'), 'utf8')).toBe('first');
    await writeOutput(at('full/roc.csv'), 'third');
    expect(readdirSync(at('full'))).toEqual(['roc.csv']);
  });

  it.skipIf(process.platform === 'win32')('creates the target of a link', async () => {
    symlinkSync('target.jpg', at('dangling.jpg'));
    await circlet('inspect @photos --skip-copies --sheet=@dangling.jpg');
    expect(existsSync(at('target.jpg'))).toBe(true);
  });

  it('deletes only the plots that its list names, even in a copy of the folder', async () => {
    using plain = await trainedRun();
    rmSync(join(plain.folder, 'history.json'));
    await circlet(`${REPORT} --out=@original`);
    cpSync(at('original'), at('plots'), { recursive: true });
    cpSync(at('plots/loss.svg'), at('plots/for-the-paper.svg'));
    appendFileSync(at('plots/loss.png'), 'mine');
    await circlet(`report ${plain.folder} --skip-embeddings --out=@plots`);
    expect(readdirSync(at('plots'))).toEqual(['circlet-report.sha256', 'for-the-paper.svg', 'index.html', 'loss.png']);
  });

  it('moves the page of an earlier release aside, which has no list', async () => {
    put('old/index.html', '<!doctype html><title>Circlet report</title>');
    await circlet(`${REPORT} --out=@old`);
    expect(movedAside('old/index.html')).toHaveLength(1);
  });

  it('keeps what a person has put into the report of a run that trains on', async () => {
    using resumed = await trainedRun();
    const moved = (): string[] => globSync('earlier-*/report/*', { cwd: resumed.folder }).map((path) => basename(path));
    const withdraw = () => withdrawScores(runDirectoryAt(resumed.folder, null, () => new Date()));
    await circlet(`report ${resumed.folder} --skip-embeddings`);
    await withdraw();
    expect([existsSync(join(resumed.folder, 'report')), moved()]).toEqual([false, []]);
    await circlet(`report ${resumed.folder} --skip-embeddings`);
    resumed.write('report/notes.txt', 'mine');
    appendFileSync(join(resumed.folder, 'report/loss.svg'), 'mine');
    symlinkSync(at('photos'), join(resumed.folder, 'report/photos'), 'junction');
    await withdraw();
    expect([moved().toSorted(), readdirSync(at('photos/c0')).length]).toEqual([['loss.svg', 'notes.txt', 'photos'], 4]);
  });

  it('keeps the model of a run whose report is damaged, so that the next model can be written', async () => {
    put('cut/report.json', '{ "steps": 2');
    put('cut/model.safetensors', 'chosen');
    const kept = await keepChosenModel(runDirectoryAt(at('cut'), null, () => new Date()));
    expect(readFileSync(join(kept ?? '', 'model.safetensors'), 'utf8')).toBe('chosen');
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
