// Draws the lives of a run: a start, and then resumes with changes from the recipe's schema.
import * as fc from 'fast-check';
import { allKeys, keysAt } from '../../../packages/recipe/src/json-schema.ts';
import { isNamedBy, rulesOfKey } from '../../../packages/recipe/src/resume-changes.ts';
import { RESUME_RULES } from '../../../packages/recipe/src/resume-rules.ts';

export const RECIPE = `name: tiny
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [16, 16, 1], embeddingDimension: 8 }
losses: [{ kind: pair-circle, gamma: 32, margin: 0.25 }]
data: { sampler: { P: 4, K: 2 } }
batch: { global: 8 }
optimizer: { kind: adam, learningRate: 0.003 }
schedule: { kind: cosine }
epochs: 40
validation: { everySteps: 2, metric: mapAtR }
checkpoints: { everySteps: 2, keep: 2 }
`;

const CLASS_LOSS = '--set=losses=[{ kind: class-circle, gamma: 16, margin: 0.25 }]';

/** The flags of a chain's first run. `weights.safetensors` is overwritten after it. */
export const STARTS = {
  ema: ['--set=movingAverage={ decay: 0.9, warmup: true, buffers: true }', '--set=validation.classEvery=3'],
  watched: [],
  sampled: [
    '--set=validation.maxImages.test=18',
    '--set=validation.maxImages.validation=12',
    '--set=validation.classEvery=2',
    '--set=validation.earlyStop.patience=3',
  ],
  classes: [
    CLASS_LOSS,
    '--set=data.sampler=shuffled',
    '--set=validation.classEvery=3',
    '--optimizer=sgd',
    '--workers=2',
  ],
  whitened: ['--pretrained=weights.safetensors', '--set=model.whitening=true', '--set=validation.keepPretrained=true'],
} as const;

const ENDINGS = ['complete', 'stop', 'kill', 'not finite', 'stop while not finite'] as const;

/** One resume of a run. */
export interface Leg {
  /** Values as YAML, by dotted key. Those that the schema refuses for the run's recipe are left out. */
  readonly changes?: readonly (readonly [key: string, value: string])[];
  readonly workers?: number;
  /** The steps to train. Default: 2. */
  readonly steps?: number;
  /** Whether a high learning rate spoils these steps, so that an earlier validation stays the best. */
  readonly spoils?: boolean;
  readonly from?: 'newest' | 'oldest';
  readonly isInPlace?: boolean;
  /** A stop or a kill comes after `steps`, in a much longer run. Batches that are not finite begin at once. */
  readonly ending?: (typeof ENDINGS)[number];
  /** The checkpoint that is then opened as a model. Default: the oldest. */
  readonly opens?: 'newest' | 'oldest';
  /** Whether the folders of all runs but the resumed one are deleted first. */
  readonly deletesEarlier?: boolean;
}

export interface Chain {
  readonly start: keyof typeof STARTS;
  readonly legs: readonly Leg[];
}

/** These keys need files or plugins, or would make a run slow. */
const NOT_DRAWN = [
  ...['plugins', 'pluginsHash', 'teacher.*', 'threads', 'xla', 'maxSteps', 'model.backbone', 'model.vit.*'],
  ...['model.onnx.*', 'model.options.*', 'model.initialWeights', 'validation.verification.*', 'data.source'],
  ...['data.more.*', 'data.kind', 'data.options.*', 'data.transforms.*', 'data.decoders', 'data.faces'],
  ...['data.detector', 'data.detectorSha256', 'data.imageRoot', 'data.columns.*', 'data.layout'],
];

/** The values of keys for which the schema's own choices and `NUMBERS` do not suffice. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  seed: ['3', '5'],
  epochs: ['30', '50'],
  'batch.global': ['4', '12', '16'],
  'model.width': ['0.25'],
  'model.inputShape': ['[24, 24, 1]', '[16, 16, 3]'],
  'model.recompute': ['[1, 2]'],
  'data.sampler': ['shuffled', 'class-balanced', '{ P: 2, K: 4 }'],
  'data.normalization.mean': ['[100]'],
  'data.normalization.deviation': ['[60]'],
  'optimizer.rateFactors': ['[{ layer: layer1, factor: 0 }, { layer: layer2, factor: 0 }]', '[]'],
  'validation.maxImages.test': ['18', '24'],
  'validation.maxImages.validation': ['12'],
  'validation.earlyStop': ['null', '{ patience: 1 }'],
  movingAverage: ['null', '{ decay: 0.8, warmup: true, buffers: false }'],
  losses: ['[{ kind: triplet }]', '[{ kind: class-circle, gamma: 8, margin: 0.25 }]'],
};
const NUMBERS = ['0.5', '2', '4'];

function valuesOf(key: string): readonly string[] {
  const path = key.split('.').map((part) => (part === '0' ? 0 : part));
  if (key in VALUES) return VALUES[key] ?? [];
  if (keysAt(path).size > 0 || keysAt([...path, 0]).size > 0) return [];
  const choices = keysAt(path.slice(0, -1)).get(String(path.at(-1))) ?? [];
  return choices.length > 0 ? choices.map(String) : ['true', 'false', ...NUMBERS];
}

/** Tells whether the schema takes a value for one of the recipes that chains start from. */
type IsValid = (key: string, value: string) => boolean;

export function chains(isValid: IsValid): fc.Arbitrary<Chain> {
  const drawn = allKeys()
    .filter((key) => !isNamedBy(NOT_DRAWN, key))
    .map((key) => ({ key, values: valuesOf(key).filter((value) => isValid(key, value)) }))
    .filter(({ values }) => values.length > 0);
  const oneOf = (keys: typeof drawn) =>
    fc.constantFrom(...keys).chain(({ key, values }) => fc.tuple(fc.constant(key), fc.constantFrom(...values)));
  // Most keys fall under one rule, so a rule is drawn before its key. The keys that people often change come up more.
  const byRule = RESUME_RULES.map((rule) => drawn.filter(({ key }) => rulesOfKey(key).includes(rule)));
  const change = fc.oneof(
    oneOf(drawn),
    fc.constantFrom(...byRule.filter((keys) => keys.length > 0)).chain(oneOf),
    oneOf(drawn.filter(({ key }) => ['seed', 'batch.global', 'optimizer.rateFactors', 'movingAverage'].includes(key))),
  );
  const leg = fc.record({
    changes: fc.array(change, { maxLength: 2 }),
    // Starting a worker takes most of a leg's time.
    workers: fc.oneof({ arbitrary: fc.constant(1), weight: 6 }, { arbitrary: fc.constantFrom(2, 2, 3), weight: 1 }),
    steps: fc.constantFrom(0, 1, 2, 2, 3, 4),
    spoils: fc.boolean(),
    from: fc.constantFrom<NonNullable<Leg['from']>>('newest', 'newest', 'newest', 'oldest'),
    isInPlace: fc.constantFrom(false, false, false, false, true),
    ending: fc.constantFrom<(typeof ENDINGS)[number]>('complete', 'complete', 'stop', ...ENDINGS),
    opens: fc.constantFrom<NonNullable<Leg['opens']>>('oldest', 'oldest', 'newest'),
    deletesEarlier: fc.boolean(),
  });
  const start = fc.constantFrom(...(Object.keys(STARTS) as Chain['start'][]));
  const legs = fc
    .constantFrom(1, 1, 1, 2, 2, 3)
    .chain((length) => fc.array(leg, { minLength: length, maxLength: length }));
  return fc.noBias(fc.record({ start, legs }));
}
