import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { contentOf, tensor } from '@circlet/testing/checkpoint-content';
import { failure } from '@circlet/testing/matchers';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { decodeState, encodeState } from '../src/checkpoint-state.ts';
import { readCheckpoint, runFolderClient, runFolderServer, writeCheckpoint, writeSafetensors } from '../src/index.ts';
import { locateModel, readModelTensors, teacherSha256 } from '../src/internal.ts';

const HEAD_BYTES = 4 * 1000 * 512;
const head = tensor([1000, 512], 7);
/** The class weights lie between the other tensors. An ONNX graph may have a name that only ends like theirs. */
const network = new Map([
  ['fc.weight', tensor([30, 40], 1)],
  ['onnx/head.weight', tensor([50], 2)],
]);
const ema = new Map([...network].map(([name, { shape }]) => [name, tensor([...shape], -3)]));
const model = new Map([...network, ['head.weight', head]]);
const DAMAGED = failure('CIRCLET_CHECKPOINT_DAMAGED');

let root = '';
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'circlet-class-weights-'))));
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(root, { recursive: true });
});

async function modelFile(tensors = model): Promise<{ path: string; sha256: string }> {
  const path = join(root, 'model.safetensors');
  return { path, ...(await writeSafetensors(path, tensors, { format: 'circlet' })) };
}

async function checkpoint(): Promise<string> {
  const averages = [...ema, ['head.weight', head] as const].map(([name, each]) => [`average/${name}`, each] as const);
  const optimizer = new Map([...averages, ['optimizer/momentum/head.weight', head]]);
  return (await writeCheckpoint(root, { ...contentOf(3), recipe: 'ema:\n  decay: 0.9\n', model, optimizer })).path;
}

/** Returns the result of an action, and how many bytes it has read from files. */
async function counted<T>(action: () => Promise<T>): Promise<[T, number]> {
  await using any = await open(import.meta.filename);
  const read = vi.spyOn(Object.getPrototypeOf(any) as FileHandle, 'read');
  const result = await action();
  const bytes = read.mock.settledResults.reduce(
    (sum, { value }) => sum + (value as { bytesRead: number }).bytesRead,
    0,
  );
  read.mockRestore();
  return [result, bytes];
}

/** Changes a bit. A negative offset counts from the end. */
function flip(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes[(offset + bytes.length) % bytes.length]! ^= 1;
  writeFileSync(path, bytes);
}

describe('a model is read without its class weights', () => {
  it.each([
    ['a file', async () => (await modelFile()).path, network],
    ['a checkpoint', checkpoint, ema],
    ['a checkpoint’s raw weights', async () => join(await checkpoint(), 'model.safetensors'), network],
  ])('from %s', async (_, make, expected) => {
    const files = locateModel(await make());
    const [{ tensors }, bytes] = await counted(() => readModelTensors(files));
    expect(tensors).toEqual(expected);
    expect(bytes).toBeLessThan(HEAD_BYTES / 100);
  });

  it('but a file that was cut short is refused', async () => {
    const { path } = await modelFile(new Map([['head.weight', head]]));
    truncateSync(path, statSync(path).size - 4);
    await expect(readModelTensors(locateModel(path))).rejects.toThrow(DAMAGED);
  });

  it.each([
    ['model', 'the metadata', (bytes: Buffer) => bytes.indexOf('circlet')],
    ['model', 'the tensor before them', (bytes: Buffer) => bytes.length - HEAD_BYTES - 201],
    ['model', 'the tensor after them', (bytes: Buffer) => bytes.length - 200],
    ['optimizer', 'the EMA', (bytes: Buffer) => bytes.length - HEAD_BYTES - 1],
  ])('but a checkpoint’s %s file with a changed bit in %s is refused', async (file, _, offsetIn) => {
    const folder = await checkpoint();
    const path = join(folder, `${file}.safetensors`);
    flip(path, offsetIn(readFileSync(path)));
    await expect(readModelTensors(locateModel(folder))).rejects.toThrow(DAMAGED);
  });

  it('so damage to them stops only those who read them', async () => {
    const folder = await checkpoint();
    flip(join(folder, 'model.safetensors'), -201);
    expect((await readModelTensors(locateModel(folder))).tensors).toEqual(ema);
    await expect(readModelTensors(locateModel(folder), () => true)).rejects.toThrow(DAMAGED);
    await expect(readCheckpoint(folder)).rejects.toThrow(DAMAGED);
  });

  it('and a checkpoint that has only the checksums of its whole files is verified by those', async () => {
    const folder = await checkpoint();
    const path = join(folder, 'state.json');
    const { state, files } = decodeState(path, readFileSync(path, 'utf8'));
    for (const digest of Object.values(files)) Object.assign(digest, { networkSha256: undefined });
    writeFileSync(path, encodeState(state, files));
    expect((await readModelTensors(locateModel(folder))).tensors).toEqual(ema);
    flip(join(folder, 'model.safetensors'), -1);
    await expect(readModelTensors(locateModel(folder))).rejects.toThrow(DAMAGED);
  });
});

describe('a teacher', () => {
  it('is pinned by all its bytes but the class weights, and keeps the hash of its whole file if it has that', async () => {
    const { path, sha256: whole } = await modelFile();
    const file = readFileSync(path);
    const others = createHash('sha256').update(file.subarray(0, -HEAD_BYTES - 200));
    const [pinned, bytes] = await counted(() => teacherSha256(path));
    expect(pinned).toBe(others.update(file.subarray(-200)).digest('hex'));
    expect(bytes).toBe(file.length - HEAD_BYTES);
    expect(await counted(() => teacherSha256(path, pinned))).toEqual([pinned, bytes]);
    expect(await teacherSha256(path, whole)).toBe(whole);
    flip(path, -1);
    for (const stored of [pinned, whole]) expect([pinned, whole]).not.toContain(await teacherSha256(path, stored));
  });

  it('with few class weights is pinned by its whole file', async () => {
    const { path, sha256 } = await modelFile(new Map([...network, ['head.weight', tensor([2, 40])]]));
    expect(await teacherSha256(path)).toBe(sha256);
  });

  it.each([
    ['between other tensors', model],
    ['at the end of the file', new Map([...model].filter(([name]) => !name.startsWith('onnx')))],
  ])('reaches another host without class weights that lie %s', async (_, tensors) => {
    const { path, sha256: whole } = await modelFile(tensors);
    const [runDirectory, recipe] = [join(root, 'run'), join(root, 'recipe.yaml')];
    mkdirSync(runDirectory);
    writeFileSync(recipe, 'name: teacher');
    const { answer } = runFolderServer({ runDirectory, resumePath: '', teacher: () => ({ weights: path, recipe }) });
    let sent = 0;
    const worker = runFolderClient(runDirectory, async (request) => {
      const chunk = await answer(request);
      sent += chunk.data?.length ?? 0;
      return { ...chunk, path: join(root, 'not-here') };
    });
    const pinned = await teacherSha256(path);
    await using teacher = await worker.openTeacher(pinned);
    expect(await readModelTensors(locateModel(teacher.path))).toEqual(await readModelTensors(locateModel(path)));
    expect(sent).toBeLessThan(HEAD_BYTES / 2);
    await using ofEarlierRun = await worker.openTeacher(whole);
    expect(readFileSync(ofEarlierRun.path).equals(readFileSync(path))).toBe(true);
    flip(path, 1000);
    for (const stored of [pinned, whole])
      await expect(worker.openTeacher(stored)).rejects.toThrow(/teacher has changed/);
  });
});
