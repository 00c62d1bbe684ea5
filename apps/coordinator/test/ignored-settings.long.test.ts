import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatRecipe, parseRecipe, type Recipe } from '@circlet/recipe';
import { naming, usageError } from '@circlet/testing/matchers';
import { WEIGHT_NAMES } from '@circlet/weights';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { resolveOptions } from '../src/resolve-options.ts';
import { loadCommand } from '../src/cli/commands.ts';
import { fetchSface } from '../src/cluster/settings/pinned-files.ts';

const RECIPE = `name: t
model: { backbone: resnet18, inputShape: [16, 16, 3] }
losses: [{ kind: softmax }]
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.1 }
epochs: 1
`;
const PIXEL_PNG = 'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==';

const home = mkdtempSync(join(tmpdir(), 'circlet-ignored-'));
afterAll(() => rmSync(home, { recursive: true }));

/** Runs a command with --check. `recipeText` stands for the library's recipe object. */
async function check(
  name: string,
  args: readonly string[],
  { recipeText, ...options }: Record<string, unknown> = {},
): Promise<{ recipe: Recipe; warnings: string[] }> {
  const flags = { ...(await resolveOptions<object>(name, options, [...args, '--check'])), recipeText };
  using stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await (await loadCommand(name)).run(flags as never, []);
  return {
    recipe: parseRecipe(stdout.mock.calls.map(([text]) => String(text)).join('')),
    warnings: stderr.mock.calls.map(([text]) => String(text)).filter((text) => text.startsWith('warning')),
  };
}

/** Returns a folder that passes for a run with this recipe. */
function storedRun(text: string): string {
  const run = mkdtempSync(join(home, 'run-'));
  mkdirSync(join(run, 'checkpoints/step-1'), { recursive: true });
  writeFileSync(join(run, 'recipe.yaml'), formatRecipe(parseRecipe(text)));
  writeFileSync(join(run, 'model.safetensors'), Buffer.from('\x02\0\0\0\0\0\0\0{}'));
  return run;
}

it.each([
  ['launch', ['--set=head={initImages: 8}'], 'head.initImages'],
  ['launch', ['--lr=0.1', '--set=optimizer.learningRate=0.2'], '--lr'],
  ['launch', ['--weight-decay=0.1', '--set=optimizer={kind: sgd, learningRate: 1}'], '--weight-decay'],
  ['launch', ['--batch-size=64', '--set=data.sampler.P=4'], 'data.sampler.P'],
  ['launch', ['--set=collective={wire: fp32, bf16Buckets: {}}'], 'collective.wire'],
  ['launch', ['--set=collective={bucketMegabytes: 8, bf16Buckets: {}}'], 'collective.bucketMegabytes'],
  ['launch', ['--trace-steps=5'], '--trace-steps'],
  ['serve', ['--bind=tcp://127.0.0.1:*', '--security=plain', '--token-file=join.token'], '--token-file'],
  ['serve', ['--bind=tcp://127.0.0.1:*', '--tensorflow-log'], '--tensorflow-log'],
])('%s %j warns of %s', async (name, args, setting) => {
  expect((await check(name, args)).warnings).toEqual([naming(setting)]);
});

it('does not warn of settings that agree', async () => {
  const set = ['optimizer.learningRate=0.1', 'data.sampler.P=16', 'ema.decay=0.9'];
  const args = ['--lr=1e-1', '--batch-size=64', '--trace', '--trace-steps=5'];
  expect((await check('launch', args, { set })).warnings).toEqual([]);
});

it.each([
  ['head: { initImages: 8 }', [naming('head.initImages')]],
  ['ema: { decay: 0.9 }', [naming('ema.warmup', 'ema.buffers')]],
  ['ema: { decay: 0.9, warmup: false, buffers: true }', []],
])("judges %s in the user's recipe", async (line, expected) => {
  expect((await check('launch', [], { recipeText: RECIPE + line })).warnings).toEqual(expected);
});

it.each([
  ['--set wire', ['--set=collective.wire=fp32'], RECIPE, undefined],
  ['--set bucketMegabytes', ['--set=collective.bucketMegabytes=4'], RECIPE, 4],
  ["a recipe's wire", [], `${RECIPE}collective: { wire: fp32 }`, undefined],
  ['no key that Circlet printed', [], formatRecipe(parseRecipe(RECIPE)), 25],
])('bf16 buckets on GPUs follow %s', async (_, args, recipeText, megabytes) => {
  const { recipe, warnings } = await check('launch', args, {
    recipeText,
    device: 'gpu',
    precision: 'bf16',
    workers: 1,
  });
  expect([recipe.collective.bf16Buckets?.megabytes, warnings]).toEqual([megabytes, []]);
});

it('keeps an fp32 wire when a GPU run starts from the recipe of another', async () => {
  const onGpu = { device: 'gpu', precision: 'bf16', workers: 1 };
  const first = await check('launch', ['--set=collective.wire=fp32'], { ...onGpu, recipeText: RECIPE });
  const second = await check('launch', [], { ...onGpu, recipeText: formatRecipe(first.recipe) });
  expect(second.recipe.collective).toMatchObject({ wire: 'fp32', bf16Buckets: null });
});

it('lets a program turn off faces and BGR', async () => {
  const recipeText = `${RECIPE}data: { faces: true, detector: none.onnx, normalization: { bgr: true } }`;
  const { recipe } = await check('launch', [], { recipeText, faces: false, bgr: false });
  expect(recipe.data).toMatchObject({ faces: false, normalization: { bgr: false } });
});

it("keeps a resumed run's weights, input and EMA", async () => {
  const resume = storedRun(`${RECIPE}ema: { decay: 0.9 }\ndata: { normalization: { bgr: true } }`);
  const options = { resume, faces: false, bgr: false };
  const { recipe, warnings } = await check('launch', ['--set=model.initialWeights=w.pth'], options);
  expect([recipe.data.faces, recipe.data.normalization.bgr]).toEqual([undefined, true]);
  expect(warnings).toEqual([naming('model.initialWeights'), naming('bgr')]);
});

describe('train', () => {
  const [data, pretrained] = [mkdtempSync(join(home, 'photos-')), storedRun(RECIPE)];
  for (let at = 0; at < 160; at++) writeFileSync(join(data, `${at}x${at % 20}.png`), PIXEL_PNG, 'base64');
  const namePattern = 'x(?<id>\\d+)';

  it('plans with --set as it does with the flags', async () => {
    const values = { 'data.namePattern': namePattern, 'teacher.model': pretrained, 'data.unseenBy': 'image' };
    const set = Object.entries(values).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
    expect(await check('train', [], { data, pretrained, set })).toEqual(
      await check('train', ['--set=data.unseenBy=image'], { data, pretrained, namePattern, teacher: pretrained }),
    );
  });

  it.each([
    [2, { patience: 5 }],
    [0, null],
  ])('scores verification sets, and keeps its patience with --validate-every=%i', async (everySteps, earlyStop) => {
    const pairs = join(home, 'pairs.txt');
    writeFileSync(pairs, '0x0.png 20x0.png 1\n0x0.png 1x1.png 0\n0x0.png 40x0.png 1\n0x0.png 2x2.png 0\n');
    const args = [`--validate-on=${data},pairs=${pairs}`, `--validate-every=${everySteps}`];
    const { recipe } = await check('train', args, { data, pretrained, namePattern });
    expect(recipe.validation).toMatchObject({ everySteps, earlyStop, verification: [{ source: data }] });
  });

  it('takes --unlabelled', async () => {
    expect(await resolveOptions('train', {}, ['--unlabelled'])).toMatchObject({ unlabeled: true });
  });
});

it.each(['import', 'export'])('the help of %s lists every naming scheme', async (command) => {
  const { flags } = await loadCommand(command);
  expect(flags.find(({ name }) => name === 'names')?.help).toEqual(naming(...WEIGHT_NAMES));
});

it("says why the face model cannot be fetched, without the Hub's remedy", async () => {
  const fetching = fetchSface({ log: () => undefined, env: { HF_HUB_OFFLINE: '1', HF_HOME: home } });
  await expect(fetching).rejects.toEqual(usageError('HF_HUB_OFFLINE', '--faces'));
  await expect(fetching).rejects.not.toThrow('models--opencv');
});

it.each([
  [
    '{ mean: [0.485, 0.456, 0.406], std: [0.229, 0.224, 0.225] }',
    [naming('mean', 123.675), naming('deviation', 58.395)],
  ],
  ['{ mean: [0], std: [0.5] }', [naming('deviation', 127.5)]],
  ['{ mean: [0], std: [1] }', []],
  ['{ mean: [123, 117, 104], std: [1] }', []],
])('keeps the normalization %s, and warns if it looks like that of torchvision', async (normalization, expected) => {
  const recipeText = `${RECIPE}data: { normalization: ${normalization} }`;
  const { recipe, warnings } = await check('launch', [], { recipeText });
  expect(warnings).toEqual(expected);
  expect(Math.max(...recipe.data.normalization.deviation)).toBeLessThanOrEqual(1);
});
