// A checkpoint of a run with an EMA is given as a model, after a resume has copied it into a run with another normalization.
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseWrittenRecipe } from '@circlet/recipe';
import { loadModel, openIndex } from 'circlet';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { checkpointBits, modelBits } from '../lives/bits.ts';
import { RECIPE, STARTS } from '../lives/chains.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet } from '../support/program.ts';
import { lastJson, run } from '../support/runs.ts';

const place = temporaryPlace();
afterAll(() => place[Symbol.dispose]());

const at = (name: string): string => join(place.path, name);
const CHECKPOINT = 'second/checkpoints/step-000002';
const IMAGE = 'images/class-00/0.pgm';
const LAUNCH = ['launch', '--workers=1', '--threads=1', '--skip-embeddings'];
const STUDENT = [...LAUNCH, '--recipe=tiny.yaml', '--data=images', '--steps=1'];

/** Runs a command with `--json`, and returns the hash of the model that it has used. */
async function modelOf(...args: string[]): Promise<string> {
  return lastJson<{ model: string }>(await run(place, [...args, '--threads=1', '--json'])).model;
}

const embed = (model: string, output: string): Promise<string> =>
  modelOf('embed', `--model=${model}`, '--images=images/class-00', `--output=${output}`);

async function checkedRecipe(args: readonly string[]): Promise<string> {
  await using program = circlet([...args, '--check'], { cwd: place.path });
  const { code, stdout, stderr } = await program.ended;
  expect(code, stderr).toBe(0);
  return stdout;
}

/** The hashes of the model that was validated, and of the one that earlier releases took the checkpoint for. */
const hashes = { validated: '', former: '' };

beforeAll(async () => {
  writeFileSync(at('tiny.yaml'), RECIPE);
  await run(place, [...LAUNCH, '--recipe=tiny.yaml', '--data=images', ...STARTS.ema, '--steps=2', '--run-dir=first']);
  await run(place, [...LAUNCH, '--resume=first', '--mean=0.2', '--std=0.25', '--steps=3', '--run-dir=second']);
  hashes.validated = await embed('first', 'first.npy');
  // Without its state.json, a checkpoint is read and stored as earlier releases did.
  renameSync(at(`${CHECKPOINT}/state.json`), at('state.json'));
  hashes.former = await embed(CHECKPOINT, 'former.npy');
  await run(place, ['index', 'add', IMAGE, '--label=a', '--index=former', `--model=${CHECKPOINT}`, '--threads=1']);
  writeFileSync(at('former.yaml'), await checkedRecipe([...STUDENT, `--teacher=${CHECKPOINT}`]));
  renameSync(at('state.json'), at(`${CHECKPOINT}/state.json`));
  expect(hashes.former).not.toBe(hashes.validated);
});

it('is the model that was validated, and a new embeddings file or index opens it as that again', async () => {
  expect(await embed(CHECKPOINT, 'new.npy')).toBe(hashes.validated);
  expect(await modelOf('search', '--index=new.npy', `--query=${IMAGE}`)).toBe(hashes.validated);
  {
    await using model = await loadModel(at(CHECKPOINT), { threads: 1 });
    await using index = await openIndex(at('new'), { model });
    await index.add(at(IMAGE), { label: 'a' });
  }
  expect(await modelOf('identify', IMAGE, '--index=new')).toBe(hashes.validated);
});

it('is imported with its EMA and its own recipe, and its model file is exported as the raw weights', async () => {
  await run(place, ['import', `--weights=${CHECKPOINT}`, '--out=imported']);
  expect(await embed('imported', 'imported.npy')).toBe(hashes.validated);
  const exported = ['export', '--format=safetensors', '--names=circlet'];
  await run(place, [...exported, `--model=${CHECKPOINT}`, '--out=ema.safetensors']);
  const printed = await run(place, [...exported, `--model=${CHECKPOINT}/model.safetensors`, '--out=raw.safetensors']);
  expect(modelBits(at('ema.safetensors'))).toBe(checkpointBits(at(CHECKPOINT)));
  expect(modelBits(at('raw.safetensors'))).toBe(modelBits(at(`${CHECKPOINT}/model.safetensors`)));
  expect(printed).toContain('raw weights');
});

it("stays the raw weights with its run's recipe for the embeddings file and the index that were made so", async () => {
  expect(await modelOf('search', '--index=former.npy', `--query=${IMAGE}`)).toBe(hashes.former);
  expect(await embed(CHECKPOINT, 'former.npy')).toBe(hashes.former);
  expect(await modelOf('identify', IMAGE, '--index=former')).toBe(hashes.former);
  await using model = await loadModel(at(CHECKPOINT), { threads: 1 });
  await using index = await openIndex(at('former'), { model });
  expect((await index.search(at(IMAGE), { k: 1 }))[0]?.similarity).toBeCloseTo(1, 4);
});

it('teaches what the validated model teaches, unless a recipe has pinned its raw weights', async () => {
  const studentOf = async (folder: string, ...args: string[]): Promise<string> => {
    await run(place, [...args, `--run-dir=${folder}`]);
    return modelBits(at(`${folder}/model.safetensors`));
  };
  const ofValidated = await studentOf('of-run', ...STUDENT, '--teacher=first');
  expect(await studentOf('of-checkpoint', ...STUDENT, `--teacher=${CHECKPOINT}`)).toBe(ofValidated);
  expect(await studentOf('of-former', ...LAUNCH, '--recipe=former.yaml')).not.toBe(ofValidated);
  const teacherIn = (yaml: string): unknown => parseWrittenRecipe(yaml).teacher;
  for (const folder of ['of-checkpoint', 'of-former']) {
    const resumed = await checkedRecipe([...LAUNCH, `--resume=${folder}`, `--teacher=${CHECKPOINT}`]);
    expect(teacherIn(resumed)).toEqual(teacherIn(readFileSync(at(`${folder}/recipe.yaml`), 'utf8')));
  }
});
