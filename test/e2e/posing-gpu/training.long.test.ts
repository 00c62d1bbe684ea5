import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { initialBuffers, initialParameters } from '@circlet/backbone';
import { parseRecipe } from '@circlet/recipe';
import { posingGpus } from '@circlet/testing/posing-gpu';
import { buildNetwork, readSafetensors } from '@circlet/training';
import { afterAll, expect, it } from 'vitest';
import { walkChanges } from '../support/head-walk.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet, kill, type LiveProcess } from '../support/program.ts';
import { launch, savedFrom, stop, succeeded, trainsWith, workersOf } from '../support/runs.ts';

/** With so small a learning rate, rounding errors do not grow from step to step. */
const RECIPE = `
name: posing
model: { backbone: iresnet, depth: 10, width: 0.0625, inputShape: [16, 16, 1], embeddingDimension: 32, dropout: 0.4 }
losses: [{ kind: class-circle, gamma: 32, margin: 0.25 }]
head: { sharded: true }
data: { source: images, unseenEvery: 0 }
batch: { global: 32 }
optimizer: { kind: sgd, learningRate: 1.0e-4, momentum: 0.9, clipNorm: 5 }
schedule: { kind: constant }
checkpoints: { everySteps: 2 }
precision: auto
epochs: 100000
`;
const FLAGS = ['--recipe=posing.yaml', '--skip-embeddings', '--hang-timeout=300'];

const place = temporaryPlace();
const gpus = posingGpus(2);
writeFileSync(join(place.path, 'posing.yaml'), RECIPE);
afterAll(() => [place, gpus].forEach((each) => each[Symbol.dispose]()));

function relativeError(actual: readonly number[], expected: readonly number[]): number {
  return Math.hypot(...expected.map((value, at) => (actual[at] as number) - value)) / Math.hypot(...expected);
}

/** Trains the same steps on the CPU in fp32, and compares how far the weights and the running statistics have moved. */
async function expectModelOfCpu(folder: string, flags: readonly string[]): Promise<void> {
  await using cpu = launch(place, [...FLAGS, ...flags, '--device=cpu', '--precision=fp32', `--run-dir=${folder}-cpu`]);
  await succeeded(cpu);
  const recipe = parseRecipe(readFileSync(join(place.path, folder, 'recipe.yaml'), 'utf8'));
  expect(recipe).toMatchObject({
    precision: 'bf16',
    head: { sharded: true },
    collective: { bf16Buckets: { megabytes: 25 } },
  });
  const errorOf = async (initial: ReadonlyMap<string, Float32Array>): Promise<number> => {
    const changeIn = async (run: string): Promise<number[]> => {
      const { tensors } = await readSafetensors(join(place.path, run, 'model.safetensors'));
      return [...initial].flatMap(([name, old]) =>
        [...old].map((value, at) => Number(tensors.get(name)?.values[at]) - value),
      );
    };
    return relativeError(await changeIn(folder), await changeIn(`${folder}-cpu`));
  };
  const network = buildNetwork(recipe.model);
  const updateError = await errorOf(initialParameters(network, recipe.seed));
  expect(updateError).toBeLessThan(0.2);
  // Rounding only the buckets would give a smaller error than bf16 activations do.
  expect(updateError).toBeGreaterThan(0.005);
  expect(await errorOf(initialBuffers(network))).toBeLessThan(0.02);
}

it("trains the CPU's model with unequal shares and a sharded head, and embeds as the CPU does", async () => {
  const flags = ['--set=batch.global=31', '--steps=3', '--workers=2'];
  await using program = launch(place, [...FLAGS, ...flags, '--device=gpu', '--run-dir=unequal'], gpus.env);
  await succeeded(program);
  expect(program.log.map(({ event }) => event)).not.toContain('xla turned off');
  await expectModelOfCpu('unequal', flags);

  const embed = async (device: string, precision: string): Promise<number[]> => {
    const output = join(place.path, `${device}-${precision}.jsonl`);
    const args = [
      '--model=unequal',
      '--images=images',
      `--output=${output}`,
      `--device=${device}`,
      `--precision=${precision}`,
    ];
    const env = device === 'gpu' ? { ...gpus.env, CUDA_VISIBLE_DEVICES: '0' } : {};
    await using command = circlet(['embed', ...args], { cwd: place.path, env });
    await succeeded(command);
    const lines = readFileSync(output, 'utf8').trim().split('\n');
    return lines.flatMap((line) => (JSON.parse(line) as { embedding: number[] }).embedding);
  };
  const expected = await embed('cpu', 'fp32');
  expect(relativeError(await embed('gpu', 'fp32'), expected)).toBeLessThan(1e-4);
  const errorInBf16 = relativeError(await embed('gpu', 'auto'), expected);
  expect(errorInBf16).toBeGreaterThan(1e-3);
  expect(errorInBf16).toBeLessThan(0.03);
});

it("trains the CPU's model when a worker is lost, and the other goes on with gradient caching", async () => {
  // Fixed micro-batches give the same model on any number of workers.
  const fixed = '--set=batch.microBatchSize=16';
  const elastic = ['--max-failures=1', '--min-workers=1'];
  await using program = launch(place, [...FLAGS, fixed, ...elastic, '--device=gpu', '--run-dir=lost'], gpus.env);
  const { step = 0 } = await program.logged(savedFrom(2));
  kill((workersOf(program)[1] as LiveProcess).pid);
  await trainsWith(program, 1);
  await program.logged(savedFrom(step + 12));
  await expectModelOfCpu('lost', [fixed, '--workers=1', `--steps=${await stop(program)}`]);
});

it('keeps the rows of Partial FC through joins, leaves and a death', async () => {
  using own = temporaryPlace();
  using many = posingGpus(8);
  const envOf = (worker: number) => ({ ...many.env, CUDA_VISIBLE_DEVICES: String(worker) });
  const [losses, flags] = [
    '[{ kind: class-circle, gamma: 4, margin: 0.25 }]',
    ['--device=gpu', '--set=head.sampleRate=0.3', '--set=xla=false'],
  ];
  await walkChanges(own, { seed: 3, numChanges: 3, maxWorkers: 3, losses, flags, envOf });
}, 900_000);

it('turns XLA off at the start if it fails only in the backward pass that follows a frozen start', async () => {
  // XLA refuses a filter's gradient whose stride over the batch is 2.
  using broken = posingGpus(1, [
    {
      code: /for \(const (op\d*) of (segment\d*)\.ops\)\s*(copy\d*)\.addOp\(op\d*\);/,
      replacement: `for (const $1 of $2.ops) $3.addOp($1.type !== "Conv2DBackpropFilter" ? $1 : { ...$1,
        attributes: $1.attributes.map((each) => each.name === "strides" ? { ...each, value: [2, ...each.value.slice(1)] } : each) });`,
    },
  ]);
  const flags = ['--set=freezeBackbone.steps=3', '--steps=5', '--device=gpu', '--run-dir=frozen'];
  await using program = launch(place, [...FLAGS, ...flags], broken.env);
  await succeeded(program);
  expect(program.log.map(({ event }) => event)).toContain('xla turned off');
});
