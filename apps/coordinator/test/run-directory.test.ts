import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { UsageError } from '@circlet/common';
import { usageError } from '@circlet/testing/matchers';
import { writesDone } from '@circlet/common/internal';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createRunDirectory } from '../src/cluster/run-folder/run-directory.ts';

let base = '';
beforeEach(() => (base = mkdtempSync(join(tmpdir(), 'circlet-runs-'))));
afterEach(() => rmSync(base, { recursive: true }));

const now = () => new Date('2026-01-02T03:04:05Z');
const create = (root = join(base, 'runs')) => createRunDirectory({ root, recipeName: 'my recipe', now });

describe('createRunDirectory', () => {
  it('names the folder by time and recipe, and separates two runs of the same second', () => {
    expect(create().path).toBe(join(base, 'runs/20260102-030405-my-recipe'));
    expect(create().path).toBe(join(base, 'runs/20260102-030405-my-recipe-1'));
  });

  it('points latest to the run that published last', () => {
    const first = create();
    const second = create();
    first.publish();
    second.publish();
    expect(readlinkSync(join(base, 'runs/latest'))).toBe('20260102-030405-my-recipe-1');
    expect(readdirSync(join(base, 'runs')).toSorted()).toEqual([
      '20260102-030405-my-recipe',
      '20260102-030405-my-recipe-1',
      'latest',
    ]);
  });

  it('removes a folder without results, and the runs folder if it created that', async () => {
    const run = create();
    run.write('recipe.yaml', 'name: x');
    run.write('run.json', '{}');
    run.log('failed');
    await writesDone(run.path);
    mkdirSync(join(run.path, 'checkpoints'));
    run.discardIfEmpty();
    expect(readdirSync(base)).toEqual([]);
  });

  it.each([
    ['removes a folder whose only checkpoint the resumed run has too', 'same', false],
    ['keeps a checkpoint that the resumed run lacks', 'other', true],
  ])('%s', (_what, state, isKept) => {
    const resumedRun = join(base, 'first');
    const run = createRunDirectory({ root: base, recipeName: 'x', resumedRun, now });
    for (const [folder, text] of [
      [resumedRun, 'same'],
      [run.path, state],
    ] as const) {
      mkdirSync(join(folder, 'checkpoints/step-000004'), { recursive: true });
      writeFileSync(join(folder, 'checkpoints/step-000004/state.json'), text);
    }
    run.discardIfEmpty();
    expect(existsSync(run.path)).toBe(isKept);
  });

  it('reports a folder that cannot be created, and creates no parents', () => {
    writeFileSync(join(base, 'file'), '');
    expect(() => create(join(base, 'file/runs'))).toThrow(usageError(join(base, 'file/runs'), '--runs'));
    expect(readdirSync(base)).toEqual(['file']);
  });

  it.runIf(existsSync('/proc/self'))("reports it in /proc too, where Node's recursive mkdir never returns", () => {
    expect(() => create('/proc/no/runs')).toThrow(usageError('/proc/no/runs', 'ENOENT'));
  });

  it('keeps a folder for a flight record, but not when the user has stopped it', () => {
    const run = create();
    run.write('flight-record-1.json', '{}');
    run.discardIfEmpty();
    expect(existsSync(run.path)).toBe(true);
    run.discardIfEmpty('stopped');
    expect(readdirSync(base)).toEqual([]);
  });

  // Only what a folder holds decides whether it is kept, and never what it or its parents are called.
  describe.each(['run', 'r100.partial-fc', 'imdb.partial/run', 'checkpoints/.step-000001.partial-7'])(
    'at %s',
    (path) => {
      it.each([
        ['checkpoints/step-000001/state.json', true],
        ['checkpoints/.step-000001.replaced-7/state.json', true],
        ['model.safetensors', true],
        ['notes.partial/todo.txt', true],
        ['backup/recipe.yaml', true],
        ['pretrained/mine.pth', true],
        ['pretrained/model.safetensors', false],
        ['checkpoints/.step-000001.partial-7/model.safetensors', false],
      ])('holds a result with %s: %s', (file, isKept) => {
        const run = createRunDirectory({ root: '', path: join(base, path), recipeName: 'x', now });
        mkdirSync(dirname(join(run.path, file)), { recursive: true });
        writeFileSync(join(run.path, file), '{}');
        run.discardIfEmpty();
        expect(existsSync(run.path)).toBe(isKept);
      });
    },
  );

  it.each(['data', 'recipe.yaml'])('keeps a folder in which a person has made the link %s', (name) => {
    const run = create();
    symlinkSync(base, join(run.path, name), 'junction');
    run.discardIfEmpty();
    expect(readdirSync(run.path)).toEqual([name]);
  });

  it('leaves an existing folder of runs alone', () => {
    mkdirSync(join(base, 'runs'));
    create().discardIfEmpty();
    expect(readdirSync(base)).toEqual(['runs']);
  });

  it('logs one object per line', async () => {
    const run = create();
    run.log('a', { step: 1 });
    run.log('b');
    await writesDone(run.path);
    const lines = readFileSync(join(run.path, 'events.jsonl'), 'utf8').trimEnd().split('\n');
    expect(lines.map((line) => JSON.parse(line) as unknown)).toEqual([
      { time: '2026-01-02T03:04:05.000Z', event: 'a', step: 1 },
      { time: '2026-01-02T03:04:05.000Z', event: 'b' },
    ]);
  });

  it('reports a file that cannot be written, and leaves no partial file', () => {
    const run = create();
    mkdirSync(join(run.path, 'report.json'));
    expect(() => run.write('report.json', '{}')).toThrow(UsageError);
    expect(readdirSync(run.path)).toEqual(['report.json']);
  });

  it('refuses a named folder that holds files', () => {
    writeFileSync(join(base, 'file'), '');
    expect(() => createRunDirectory({ root: '', path: base, recipeName: 'x', now })).toThrow(UsageError);
  });

  it('gives the reason why a folder cannot be created', () => {
    writeFileSync(join(base, 'file'), '');
    expect(() => create(join(base, 'file'))).toThrow(usageError(join(base, 'file'), '--runs'));
  });
});
