// A trainer takes steps with every key of `optimizer` set. They are compared with PyTorch's documented formulas, written out in float64.
import { OPTIMIZERS } from '@circlet/recipe/internal';
import { batchOf } from '@circlet/testing/images';
import { afterAll, expect, it } from 'vitest';
import type { TrainerState } from '../../src/index.ts';
import { cluster } from '../support/cluster.ts';
import { schemaKeys } from '../support/schema-keys.ts';
import { tinyNetwork } from '../support/tiny-network.ts';
import { tinyRecipe } from '../support/tiny-recipe.ts';

const HEAD = 'head.weight';
const ROLES = new Map<string, string>([
  ...tinyNetwork().parameters.map(({ name, role }) => [name, role] as const),
  [HEAD, 'head'],
]);

const COMMON = {
  learningRate: 0.03,
  // The last entry that matches wins, and `bn1` is frozen.
  rateFactors: [
    { layer: 'bn2', factor: 3 },
    { layer: 'bn2.bias', factor: 0.5 },
    { layer: 'head', factor: 0.8 },
    { layer: 'bn1', factor: 0 },
  ],
  weightDecay: 0.2,
  decayed: ['weight', 'norm-scale', 'head'],
  clipNorm: 1.5,
  clipHead: false,
  headDecayFloor: 0.6,
};
const ADAM = { beta1: 0.7, beta2: 0.85, epsilon: 0.01 };
const OWN = { sgd: { momentum: 0.6, nesterov: true }, adam: ADAM, adamw: ADAM };
type Keys = typeof COMMON & typeof ADAM & typeof OWN.sgd & { kind: string };

const SCHEDULE = { kind: 'step', warmupSteps: 2, warmupFrom: 0.5, milestones: [0.5], factor: 0.25 };
const RATES = [0.5, 0.75, 1, 0.25];
const FROZEN_STEPS = 1;

/** AdamW's run is like a resumed one, whose schedule and whose counts of updates are shifted against its steps. */
const SHIFTED = { stepOffset: 1, sampleOffset: 0, warmupScale: 2, headStart: -2, backboneStart: 2 };
const SHIFTED_RATES = [0.625, 0.75, 0.875, 0.25];

type Values = Map<string, number[]>;

const valuesOf = ({ tensors }: TrainerState, prefix = ''): Values =>
  new Map([...ROLES.keys()].map((name) => [name, [...tensors.get(prefix + name)!.values]]));

function expectedWeights(keys: Keys, initial: Values, gradients: Values[]): Values {
  const { kind, beta1, beta2, momentum } = keys;
  const factorOf = (name: string) => keys.rateFactors.findLast(({ layer }) => name.startsWith(layer))?.factor ?? 1;
  const state = new Map([...initial].map(([name, values]) => [name, values.map((w) => ({ w, m: 0, v: 0, t: 0 }))]));
  gradients.forEach((gradient, step) => {
    const trained = [...ROLES.keys()].filter((name) => factorOf(name) > 0 && (name === HEAD || step >= FROZEN_STEPS));
    const clipped = trained.filter((name) => name !== HEAD || keys.clipHead !== false);
    const scale = Math.min(
      1,
      (keys.clipNorm ?? Infinity) / Math.hypot(...clipped.flatMap((name) => gradient.get(name)!)),
    );
    for (const name of trained) {
      const rate = keys.learningRate * (kind === 'adamw' ? SHIFTED_RATES : RATES)[step]! * factorOf(name);
      const sizes = state.get(name)!.map(({ w }) => Math.abs(w));
      state.get(name)!.forEach((p, i) => {
        const isSpared = name === HEAD && Math.max(...sizes.slice(i - (i % 8)).slice(0, 8)) < keys.headDecayFloor;
        const decay = keys.decayed.includes(ROLES.get(name)!) && !isSpared ? keys.weightDecay * p.w : 0;
        const g = gradient.get(name)![i]! * (clipped.includes(name) ? scale : 1) + (kind === 'adamw' ? 0 : decay);
        if (kind === 'sgd') {
          p.m = momentum * p.m + g;
          p.w -= rate * (keys.nesterov ? g + momentum * p.m : p.m);
          return;
        }
        [p.m, p.v, p.t] = [beta1 * p.m + (1 - beta1) * g, beta2 * p.v + (1 - beta2) * g * g, p.t + 1];
        if (kind === 'adamw') p.t = Math.max(1, step + 1 - (name === HEAD ? SHIFTED.headStart : SHIFTED.backboneStart));
        const direction = p.m / (1 - beta1 ** p.t) / (Math.sqrt(p.v / (1 - beta2 ** p.t)) + keys.epsilon);
        p.w -= rate * (direction + (kind === 'adamw' ? decay : 0));
      });
    }
  });
  return new Map([...state].map(([name, values]) => [name, values.map(({ w }) => w)]));
}

const distance = (a: Values, b: Values) =>
  Math.max(...[...a].flatMap(([name, values]) => values.map((value, i) => Math.abs(value - b.get(name)![i]!))));

/** Without momentum and decay, SGD's buffer is the last gradient. */
const probe = cluster({
  recipe: tinyRecipe({ optimizer: { kind: 'sgd', learningRate: 1, momentum: 0 } }),
  numWorkers: 1,
  numMicroBatches: 1,
});
afterAll(() => probe[Symbol.asyncDispose]());

it('has a value for every key that all optimizers share', () => {
  const own = Object.values(OPTIMIZERS).flatMap(({ options }) => Object.keys(options));
  // The worker's loop reads `maxRefused`.
  expect([...new Set([...Object.keys(COMMON), ...own, 'kind', 'maxRefused'])].sort()).toEqual(schemaKeys('optimizer'));
});

it.each(['sgd', 'adam', 'adamw'] as const)('%s updates the weights as each key says', async (kind) => {
  expect(Object.keys(OWN[kind])).toEqual(Object.keys(OPTIMIZERS[kind].options));
  const keys = { kind, ...COMMON, ...OWN[kind] } as Keys;
  const recipe = tinyRecipe({ optimizer: keys, schedule: SCHEDULE, 'freezeBackbone.steps': FROZEN_STEPS });
  const clock = kind === 'adamw' ? () => SHIFTED : undefined;
  await using run = cluster({ recipe, numWorkers: 1, numMicroBatches: 1, totalSteps: 6, clock });
  const trainer = run.trainers[0]!;
  // Two rows lie below the floor, and two above it.
  const values = Float32Array.from({ length: 32 }, (_, i) => Math.sin(i * i) * (i < 16 ? 0.3 : 2));
  trainer.loadWeights(new Map([[HEAD, { shape: [4, 8], values }]]));
  const initial = valuesOf(await trainer.snapshot());
  const gradients: Values[] = [];
  for (const seed of RATES.keys()) {
    const batch = batchOf({ size: 16, numClasses: 4, seed });
    probe.trainers[0]!.loadWeights((await trainer.snapshot()).tensors);
    await Promise.all([probe.step(batch), run.step(batch)]);
    gradients.push(valuesOf(await probe.trainers[0]!.snapshot(), 'optimizer/momentum/'));
  }
  const trained = valuesOf(await trainer.snapshot());
  expect(distance(trained, expectedWeights(keys, initial, gradients))).toBeLessThan(2e-5);

  // Each key matters in these steps, so the comparison would notice one that is lost.
  const defaults = tinyRecipe({ optimizer: { kind, learningRate: 0.1 } }).optimizer as Keys;
  for (const key of Object.keys(keys).slice(1) as (keyof Keys)[])
    expect(
      distance(trained, expectedWeights({ ...keys, [key]: defaults[key] }, initial, gradients)),
      key,
    ).toBeGreaterThan(1e-4);
});

it.each(['sgd', 'adamw'])('%s with Partial FC changes only the sampled classes, and their state', async (kind) => {
  const recipe = tinyRecipe({
    'optimizer.kind': kind,
    'optimizer.weightDecay': 0.2,
    head: { sharded: true, sampleRate: 0.5 },
  });
  await using run = cluster({ recipe, numWorkers: 1, numMicroBatches: 1, numClasses: 40 });
  const before = await run.trainers[0]!.snapshot();
  await run.step(batchOf({ size: 16, numClasses: 4 }));
  const changedRows = [...(await run.trainers[0]!.snapshot()).tensors]
    .filter(([name]) => name.endsWith(HEAD))
    .map(([name, { values }]) =>
      [...Array(40).keys()].filter((row) => values[8 * row] !== before.tensors.get(name)!.values[8 * row]),
    );
  expect(changedRows[0]).toHaveLength(20);
  expect(changedRows[0]!.slice(0, 4)).toEqual([0, 1, 2, 3]);
  expect(changedRows).toEqual(Array(kind === 'sgd' ? 2 : 3).fill(changedRows[0]));
});
