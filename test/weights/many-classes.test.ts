// The model here has three sub-centres for each of WebFace42M's classes. Its 12.7 GB of class weights are a hole in a
// sparse file, and exceed the limits on what is read, so a command that wants them fails.
import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readSafetensors, writeSafetensors } from '@circlet/checkpoint';
import { teacherSha256 } from '@circlet/checkpoint/internal';
import { readInitialWeights } from '@circlet/inference/internal';
import { formatRecipe, parseRecipe, type WrittenRecipe } from '@circlet/recipe';
import { buildNetwork } from '@circlet/training/network';
import { readWeights } from '@circlet/weights';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { exportModel } from '../../apps/coordinator/src/cli/commands/export.ts';
import { convertWeights } from '../../apps/coordinator/src/operations/import-weights.ts';
import { withTeacher } from '../../apps/coordinator/src/operations/teacher.ts';
import { encodeHeader } from '../../packages/runtime/checkpoint/src/safetensors-header.ts';

const recipe = parseRecipe(`
name: many
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 3], embeddingDimension: 8 }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`);
const { parameters, buffers } = buildNetwork(recipe.model);
const tensorOf = (shape: readonly number[], value: number) => ({
  shape,
  values: new Float32Array(shape.reduce((a, b) => a * b, 1)).fill(value),
});
const network = new Map([...parameters, ...buffers].map(({ name, shape }, index) => [name, tensorOf(shape, index)]));

const root = mkdtempSync(join(tmpdir(), 'circlet-many-classes-'));
const at = (...names: string[]): string => join(root, ...names);
const printed = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
const silent = (): void => undefined;

beforeAll(() => {
  writeFileSync(at('recipe.yaml'), formatRecipe(recipe));
  // The name sorts last, and is then replaced by one of the same length.
  const head = { shape: [3 * 2_059_906, 512], values: new Float32Array(0) };
  const { bytes, order } = encodeHeader('', new Map([...network, ['zzzz.weight', head]]), { format: 'circlet' });
  const header = Buffer.from(bytes);
  header.write('head', header.indexOf('zzzz'));
  const values = order.slice(0, -1).map((name) => Buffer.from(network.get(name)!.values.buffer));
  const contents = Buffer.concat([header, ...values]);
  writeFileSync(at('model.safetensors'), contents);
  truncateSync(at('model.safetensors'), contents.length + 4 * 3 * 2_059_906 * 512);
});

afterAll(() => {
  printed.mockRestore();
  rmSync(root, { recursive: true });
});

it('is exported', async () => {
  await exportModel({ model: root, format: 'safetensors', names: 'circlet', out: at('exported.safetensors') });
  expect((await readSafetensors(at('exported.safetensors'))).tensors).toEqual(network);
});

it('is imported', async () => {
  const { model } = await convertWeights(
    { weights: root, recipe: at('recipe.yaml'), out: at('imported'), names: 'auto' },
    silent,
  );
  expect((await readSafetensors(model)).tensors).toEqual(network);
});

it('starts another run, which says that it leaves the class weights out', async () => {
  const log = vi.fn();
  expect((await readInitialWeights(root, recipe, log)).tensors).toEqual(network);
  expect(log).toHaveBeenCalledWith('note', expect.stringContaining('head.weight'));
});

it('is read whole by default, and another program’s head.weight is always read', async () => {
  await expect(readWeights(root)).rejects.toMatchObject({ code: 'CIRCLET_WEIGHTS_FORMAT' });
  await writeSafetensors(at('timm.safetensors'), new Map([['head.weight', tensorOf([2, 2], 1)]]), { format: 'pt' });
  expect([...(await readWeights(at('timm.safetensors'), { classWeights: false })).tensors.keys()]).toEqual([
    'head.weight',
  ]);
});

it('is pinned as a teacher without its class weights, unless the run has pinned the whole file', async () => {
  cpSync(at('recipe.yaml'), at('teacher', 'recipe.yaml'));
  const model = at('teacher', 'model.safetensors');
  await writeSafetensors(model, new Map([...network, ['head.weight', tensorOf([20_000, 8], 1)]]));
  const pinOf = async (sha256?: string) => {
    const student = { ...recipe, teacher: { model, weight: 1, sha256 } } as WrittenRecipe;
    return (await withTeacher(student, false, undefined, silent)).teacher?.sha256;
  };
  const whole = createHash('sha256').update(readFileSync(model)).digest('hex');
  expect([await pinOf(), await pinOf(whole)]).toEqual([await teacherSha256(model), whole]);
  expect(await pinOf()).not.toBe(whole);
  await expect(pinOf('0'.repeat(64))).rejects.toThrow(/has changed/);
});
