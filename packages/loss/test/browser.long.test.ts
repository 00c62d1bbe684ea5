import { cp, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { findChromium } from '@circlet/testing/browser';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { differences, type GoldenCase } from './golden/case.ts';
import { GOLDEN_CASES } from './golden/cases.ts';
import { NOT_FINITE_CASES } from './golden/not-finite-cases.ts';
import { temporaryFolder } from './support/packed-package.ts';
import { pageIn } from './support/page.ts';

/** These are the values of each output of each golden case. */
type Outputs = Record<string, Record<string, number[]>>;

/** Nearly all the time goes into compiling shaders. With this flag, tensors of different shapes share them. */
const SHARED_SHADERS = { WEBGL_USE_SHAPES_UNIFORMS: true };

const chromium = findChromium();

describe.skipIf(chromium === null)('in Chromium', { timeout: 1_500_000 }, () => {
  let folder: string;
  beforeAll(async () => {
    folder = await temporaryFolder();
    const entryPoints = [join(import.meta.dirname, 'support/browser-program.ts')];
    await build({ entryPoints, bundle: true, format: 'esm', outfile: join(folder, 'program.js') });
    const wasm = 'tfjs-backend-wasm-simd.wasm';
    await cp(createRequire(import.meta.url).resolve(`@tensorflow/tfjs-backend-wasm/dist/${wasm}`), join(folder, wasm));
  });
  afterAll(() => rm(folder, { recursive: true, force: true }));

  async function call<Result = Outputs>(name: string, ...args: unknown[]) {
    const script = `import { ${name} } from './program.js';
      document.querySelector('output').value = JSON.stringify(await ${name}(...${JSON.stringify(args)}));`;
    await writeFile(
      join(folder, 'index.html'),
      `<meta charset="utf-8"><output>training</output><script type="module">${script}</script>`,
    );
    await using page = await pageIn(chromium!, folder);
    const text = await page.outputOf('index.html');
    const result = JSON.parse(text, (_key, value: unknown) =>
      name === 'golden' && typeof value === 'string' ? Number(value) : value,
    ) as Result;
    return { result, warnings: page.warnings.filter((warning) => warning.includes('16-bit')) };
  }

  const problemsOf = (cases: GoldenCase[], result: Outputs) =>
    cases.flatMap((each) => differences(each, result[each.name]!).map((text) => `${each.name}: ${text}`));
  const withTolerance = (each: GoldenCase, tolerance: number) => ({
    ...each,
    tolerance: Object.fromEntries(Object.keys(each.expected).map((output) => [output, tolerance])),
  });
  const hasTinyLoss = ({ expected }: GoldenCase) => expected['loss']?.some((loss) => loss > 0 && loss < 1e-7);

  it.each(['wasm', 'webgl'])('every loss gives the golden numbers on %s', async (backend) => {
    const { result, warnings } = await call('golden', backend, SHARED_SHADERS);
    // WebGL's logarithm is exact only to 1e-7 near 1, so these losses may be off by their own size.
    const cases = GOLDEN_CASES.map((each) =>
      backend === 'webgl' && hasTinyLoss(each) ? { ...each, tolerance: { ...each.tolerance, loss: 1 } } : each,
    );
    expect(problemsOf(cases, result)).toEqual([]);
    expect(NOT_FINITE_CASES.filter(({ name }) => !Number.isNaN(result[name]?.['loss']?.[0]))).toEqual([]);
    expect(warnings).toEqual([]);
  });

  it('every loss is within 1% on 16-bit textures, and one warning names them', async () => {
    const pattern = 'PyTorch|five points|through embeddings|a zero';
    const flags = { ...SHARED_SHADERS, WEBGL_FORCE_F16_TEXTURES: true };
    const { result, warnings } = await call('golden', 'webgl', flags, pattern);
    const cases = GOLDEN_CASES.filter(({ name }) => name.match(pattern)).map((each) => withTolerance(each, 0.01));
    expect(problemsOf(cases, result)).toEqual([]);
    expect(warnings).toHaveLength(1);
  });

  it("WebGL's padding of an odd number of classes leaves the gradient finite", async () => {
    const { result } = await call<{ cpu: number[]; webgl: number[] }>('oddClasses');
    expect(result.webgl).toEqual(result.cpu.map((value): unknown => expect.closeTo(value, 2)));
  });

  it('the metrics throw when WebGL has lost its context, but score collapsed embeddings', async () => {
    const lost: unknown = expect.stringContaining('lost its device');
    expect((await call('metricsAroundLoss')).result).toEqual({
      before: [1, 1],
      collapsed: [0, 0],
      after: [lost, lost],
    });
  });
});
