import { expect, it } from 'vitest';
import {
  compareVariants,
  formatVariants,
  variantFlags,
  type VariantRun,
  variantsFinding,
  withEqualMicroBatches,
} from '../../src/internal.ts';
import { stepOf, tensor } from './sketches.ts';

const sketchesOf = (update: number[], more: object = {}) => [stepOf([tensor('update', 'fc.weight', update)], more)];

/** Returns a run whose first half is slow, and whose later steps take `gradients` + 30 ms, 20 of them for the input. */
function run(flag: string | null, gradients: number, step: object = {}, failure: string | null = null): VariantRun {
  const steps = Array.from({ length: 10 }, (_, index) => ({
    ...{ loss: 200, gradientNorm: 40, images: 512, waitedSeconds: 0.015, utilization: 0.5 },
    seconds: { 'waiting for data': 0.02, gradients: index < 5 ? 30 : gradients, apply: 0.01, checkpoint: 9 },
    ...step,
  }));
  return {
    flags: flag === null ? [] : [flag],
    steps,
    sketches: sketchesOf([3, 4]),
    startSeconds: 20,
    warnings: [],
    failure,
  };
}

it('divides a step into host, device, all-reduce and input', () => {
  const textOf = (step: object): string => variantsFinding(compareVariants([run(null, 0.07, step)])).text;
  expect(textOf({})).toContain('100.0 ms (host 15.0, device 50.0, all-reduce 15.0, input 20.0), or 5120 images/s');
  expect(textOf({ utilization: 0.75 })).toContain('(host 0.0, device 75.0, all-reduce 5.0, input 20.0)');
  expect(textOf({ utilization: undefined })).toContain('(host and device 65.0, all-reduce 15.0, input 20.0)');
});

it('recommends the fastest variant that agrees with the most cautious one that trains', () => {
  const comparison = compareVariants([
    run(null, 0.1),
    run('--wrong-loss', 0.01, { loss: 210 }),
    run('--wrong-gradient', 0.01, { gradientNorm: 20 }),
    run('--fast', 0.05, { loss: 201, gradientNorm: 42 }),
    run('--reference', 0.2),
    run('--computes-nothing', 0.01, { loss: 0, gradientNorm: 0 }),
    { ...run('--hangs', 0.01), steps: [], failure: 'it trained 0 steps' },
  ]);
  expect(comparison.variants.map(({ problem }) => problem === null)).toEqual([1, 0, 0, 1, 1, 0, 0].map(Boolean));
  expect(comparison).toMatchObject({ reference: ['--reference'], fastest: { flags: ['--fast'] } });
  expect(variantsFinding(comparison)).toMatchObject({
    severity: 'ok',
    text: expect.stringContaining('flags --fast;') as string,
  });
  expect(formatVariants(comparison)).toMatch(/^FAILED --hangs\n +it trained 0 steps$/m);
});

it('recommends no flag for a gain within the noise', () => {
  expect(compareVariants([run(null, 0.1), run('--other', 0.098)]).fastest?.flags).toEqual([]);
});

it('is an error if the recipe fails as it is, and says what works instead', () => {
  const broken = run(null, 0.1, {}, 'ptxas failed');
  const findingOf = (...runs: VariantRun[]) => variantsFinding(compareVariants(runs));
  expect(findingOf(broken, run('--cautious', 0.2))).toMatchObject({
    severity: 'error',
    text: expect.stringMatching(/ptxas failed.*--cautious, but no other variant confirms/) as string,
  });
  expect(findingOf(broken)).toMatchObject({ severity: 'error', text: expect.stringContaining('no variant') as string });
});

it('tries buckets only on several GPUs, and fp16 only without bf16', () => {
  expect([variantFlags(8, true), variantFlags(1, true), variantFlags(8, false)].map(({ length }) => length)).toEqual([
    7, 4, 5,
  ]);
  expect(variantFlags(8, true).flat()).not.toContain('--precision=fp16');
  expect(variantFlags(8, false).flat()).toContain('--precision=fp16');
  expect(variantFlags(8, false, 'precision: fp16').at(-1)).toContain('--precision=fp32');
});

it('tries fp32 with XLA only if mixed precision is the one fault of the tiny networks', () => {
  const fp32 = ['--precision=fp32'];
  expect(variantFlags(1, true, '', fp32).at(-2)).toEqual(fp32);
  for (const remedy of [[], null, ['--set=xla=false', ...fp32]])
    expect(variantFlags(1, true, '', remedy)).not.toContainEqual(fp32);
});

it.each([
  [8, '', true],
  [1, '', false],
  [8, 'collective:\n  nccl: true', false],
  [8, 'xla: false', false],
  [8, 'deterministic: true', false],
])('tries NCCL only where it changes the step: %i GPUs, %j', (numGpus, recipe, isTried) => {
  expect(variantFlags(numGpus, true, recipe).flat().includes('--set=collective.nccl=true')).toBe(isTried);
});

it.each([
  ['rounded', [3.3, 3.7], 0.04, 'ok'],
  ['turned', [4, 3], 0.04, 'error'],
  ['turned, in a sensitive network', [4, 3], 0.25, 'ok'],
  ['0, in a sensitive network', [0, 0], 0.45, 'error'],
  ['unrelated, in a chaotic network', [4, -3], 1.4, 'warning'],
  ['negated, in a chaotic network', [-3, -4], 1.4, 'error'],
])('judges an update that is %s', (_what, update, sensitivity, severity) => {
  const comparison = compareVariants([
    { ...run(null, 0.1), sketches: sketchesOf(update) },
    { ...run('--reference', 0.2), sketches: sketchesOf([3, 4], { sensitivity }) },
  ]);
  expect(variantsFinding(comparison).severity).toBe(severity);
  expect(comparison.fastest?.flags).toEqual(severity === 'ok' ? [] : ['--reference']);
});

it('recommends no optimization whose update it has not compared', () => {
  const [broken, allocator] = [run(null, 0.1, {}, 'it crashed'), run('--set=timestampedAllocator=true', 0.05)];
  expect(compareVariants([broken, allocator]).fastest).toBeNull();
  expect(compareVariants([run(null, 0.1), { ...allocator, sketches: [] }]).fastest?.flags).toEqual([]);
  expect(variantFlags(2, true, 'timestampedAllocator: true').at(-1)).toContain('--set=timestampedAllocator=false');
});

it('recommends no variant with which the tiny networks were wrong', () => {
  const sketches = sketchesOf([3, 4], { uses: { xla: false, bf16Buckets: false, mixedPrecision: false } });
  const runs = [run(null, 0.1), { ...run('--set=xla=false', 0.2), sketches }];
  const withRemedy = compareVariants(runs, ['--set=xla=false']);
  expect(withRemedy.fastest?.flags).toEqual(['--set=xla=false']);
  expect(variantsFinding(withRemedy).text).toMatch(/trains as it is, but it may share.*the fastest variant that works/);
  const withoutRemedy = compareVariants(runs, null);
  expect(withoutRemedy).toMatchObject({ fastest: null, variants: [{ isUnverified: true }, { isUnverified: true }] });
  expect(variantsFinding(withoutRemedy).text).toMatch(/could be confirmed.*the fastest has no further flags/);
});

it('passes a recipe that already follows the remedy', () => {
  const sketches = sketchesOf([3, 4], { uses: { xla: false, bf16Buckets: false, mixedPrecision: false } });
  const runs = [run(null, 0.1), run('--set=xla=false', 0.2)].map((own) => ({ ...own, sketches }));
  const remedy = ['--set=xla=false', '--set=collective.bf16Buckets=null', '--precision=fp32'];
  expect(variantsFinding(compareVariants(runs, remedy)).severity).toBe('ok');
});

function findingOn(sketches: VariantRun['sketches'], reference: VariantRun['sketches'], step: object = {}) {
  return variantsFinding(
    compareVariants([
      { ...run(null, 0.1, step), sketches },
      { ...run('--reference', 0.2), sketches: reference },
    ]),
  );
}

it.each([
  ['zeroed', 1, () => 0, 'error'],
  ['doubled', 1, () => 2, 'error'],
  ['small and negated', 0.05, () => -1, 'error'],
  ['small and noisy', 0.05, (at: number) => (at % 2 === 0 ? 2 : -2), 'ok'],
  ['only noise', 1e-4, () => 0, 'ok'],
  ['a little larger', 1, () => 1.3, 'ok'],
])('judges one tensor of a sensitive network that is %s', (_what, value, factorAt, severity) => {
  const others = Array.from({ length: 30 }, (_, index) => tensor('update', `${index}.weight`, [1]));
  const sketches = (factor: (at: number) => number, roundsProducts: boolean) => {
    const sums = Array.from({ length: 16 }, (_, at) => value * factor(at));
    const large = tensor('update', 'fc.weight', [100], { size: 1e4 });
    return [stepOf([...others, large, tensor('update', 'odd.weight', sums)], { sensitivity: 0.13, roundsProducts })];
  };
  const finding = findingOn(
    sketches(factorAt, true),
    sketches(() => 1, false),
  );
  expect(finding.severity).toBe(severity);
  expect(finding.text.includes('odd.weight')).toBe(severity === 'error');
});

it.each([
  ['unrelated', 0.15, (at: number) => (-1) ** at, 'error'],
  ['unrelated', 0.4, (at: number) => (-1) ** at, 'warning'],
  ['negated', 0.4, () => -1, 'error'],
])('judges one tensor that is %s at a sensitivity of %d', (_what, sensitivity, valueAt, severity) => {
  const sketches = (at: (index: number) => number) => {
    const odd = tensor(
      'update',
      'odd.weight',
      Array.from({ length: 16 }, (_, index) => at(index)),
    );
    return [stepOf([tensor('update', 'fc.weight', [100], { size: 1e4 }), odd], { sensitivity })];
  };
  expect(
    findingOn(
      sketches(valueAt),
      sketches(() => 1),
    ).severity,
  ).toBe(severity);
});

it('excuses erratic gradients only if the network is sensitive in fp32 too, and the loss agrees', () => {
  const erratic = sketchesOf([4, -3], { sensitivity: 1.4 });
  const inFp32 = (sensitivity: number) => sketchesOf([3, 4], { sensitivity, roundsProducts: false });
  expect(findingOn(erratic, inFp32(0.23)).severity).toBe('warning');
  expect(findingOn(erratic, inFp32(0.02)).severity).toBe('error');
  expect(findingOn(erratic, inFp32(0.23), { loss: 250 }).severity).toBe('error');
});

it.each([
  [0.3, 0.33, 'warning'],
  [0.22, 0.18, 'warning'],
  [0.3, 0.06, 'error'],
  [0.6, 0.33, 'error'],
])('judges an error of %d where only the 16-bit run is sensitive, by %d', (error, sensitivity, severity) => {
  const inFp32 = sketchesOf([1, 0], { sensitivity: 0.03, roundsProducts: false });
  expect(findingOn(sketchesOf([1, error], { sensitivity }), inFp32).severity).toBe(severity);
});

it.each([
  ['fp32', sketchesOf([3, 4], { uses: { xla: false, bf16Buckets: false, mixedPrecision: true } })],
  ['learning rate.*no other variant confirms', [stepOf([tensor('update', 'fc.weight', [1e-7], { resolution: 1e-7 })])]],
])('warns of an agreement that proves little, and names the cause: %s', (cause, sketches) => {
  expect(findingOn(sketches, sketches)).toMatchObject({
    severity: 'warning',
    text: expect.stringMatching(cause) as string,
  });
});

it('shrinks a batch that only tiny micro-batches would divide', async () => {
  const runs = [[31], [16, 15]].map((microBatchSizes) => ({
    ...run(null, 0.1),
    sketches: sketchesOf([3, 4], { microBatchSizes }),
  }));
  const results = await withEqualMicroBatches(runs, (flags) => Promise.resolve({ ...run(null, 0.1), flags }));
  const flags = ['--set=batch.global=30', '--set=batch.microBatchSize=15'];
  expect(results.map(({ repeated }) => repeated?.flags)).toEqual([flags, flags]);
});

it('compares variants that took different micro-batches at a size that fits all and divides the batch', async () => {
  const split = (flag: string | null, update: number[], microBatchSizes: number[]): VariantRun => ({
    ...run(flag, 0.1),
    sketches: sketchesOf(update, { microBatchSizes }),
  });
  const runs = [split(null, [3, 4], [15]), split('--reference', [4, -3], [8, 7])];
  expect(compareVariants(runs).variants[0]?.isUnverified).toBe(true);
  const repeated = await withEqualMicroBatches(runs, (flags) => {
    expect(flags.at(-1)).toBe('--set=batch.microBatchSize=5');
    return Promise.resolve(split(null, [1, 2], [5, 5, 5]));
  });
  expect(compareVariants(repeated).variants.map(({ problem }) => problem)).toEqual([null, null]);
});

it.each([
  ['confirms the others', 'out of memory', [3, 4], 2, 'ok'],
  ['rejects the others', 'out of memory', [-3, -4], 2, 'error'],
  ['still does not fit', 'out of memory', null, 1, 'warning'],
  ['is left out after a hang', 'it trained 0 steps', [3, 4], 0, 'warning'],
])('has a second try of fp32 at half the size, which %s', async (_what, failure, update, numRuns, severity) => {
  const trained = (own: number[], microBatchSizes: number[]) => ({
    ...run(null, 0.1),
    sketches: sketchesOf(own, { microBatchSizes }),
  });
  const failed = { ...run('--precision=fp32', 0.01, {}, failure), sketches: [] };
  const sizes: unknown[] = [];
  const results = await withEqualMicroBatches([trained([3, 4], [16]), failed], (flags) => {
    sizes.push(flags.at(-1));
    const own = flags.includes('--precision=fp32') ? update : [3, 4];
    return Promise.resolve(own === null ? failed : trained(own, [8, 8]));
  });
  expect(sizes).toEqual(Array(numRuns).fill('--set=batch.microBatchSize=8'));
  const comparison = compareVariants(results);
  expect(variantsFinding(comparison).severity).toBe(severity);
  expect(comparison.fastest?.flags).toEqual(severity === 'error' ? undefined : []);
});

it('rejects a variant that is wrong only at its own, larger micro-batches', () => {
  const reference = run('--precision=fp32', 0.3);
  const larger = (flag: string | null, update: number[]): VariantRun => ({
    ...run(flag, 0.1),
    sketches: sketchesOf(update, { microBatchSizes: [24] }),
    repeated: reference,
  });
  const { variants } = compareVariants([larger(null, [-1, -2]), larger('--set=xla=false', [1, 2]), reference]);
  expect(variants.map(({ problem }) => problem === null)).toEqual([false, true, true]);
});
