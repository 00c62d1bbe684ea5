import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core';
import { findChromium } from '@circlet/testing/browser';
import { build } from 'esbuild';
import { publint } from 'publint';
import { formatMessage } from 'publint/utils';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createContext, runInContext } from 'node:vm';
import manifest from '../package.json' with { type: 'json' };
import { type Consumer, installed, pack, readmeExamples, temporaryFolder } from './support/packed-package.ts';
import { goldenProgram } from './support/packed-golden.ts';
import { pageIn, SEEDED_RANDOM } from './support/page.ts';

const workspace = join(import.meta.dirname, '../../..');
const range = manifest.peerDependencies['@tensorflow/tfjs-core'];
const lowest = range.replace('^', '');
const highest = await versionOf('@tensorflow/tfjs-core');

const chromium = findChromium();

const WITH_TRAINING_LAYERS = `
  const added = { hasDropped: false };
  function withTrainingLayers({ layers }) {
    const inputShape = layers[0].batchInputShape.slice(1);
    added.dropout = tf.layers.dropout({ inputShape, rate: 0.1 });
    added.dropout.setCallHook((_inputs, { training }) => void (added.hasDropped ||= training === true));
    added.norm = tf.layers.batchNormalization();
    return tf.sequential({ layers: [added.dropout, added.norm, ...layers] });
  }
  function report() {
    console.log(\`dropped: \${added.hasDropped}, tracked: \${added.norm.getWeights()[2].abs().max().arraySync() > 0}\`);
  }
`;

/** Classifies the four classes' centers with the loaded model, and then gives a loss logits that are no cosines. */
const loadingProgram = (loading: string): string => `
  import * as tf from '@tensorflow/tfjs';
  import { arcFaceLoss, registerCosineHead } from '@circlet/loss';
  ${loading}
  const cosines = model.predict(tf.eye(4, 10));
  const loss = arcFaceLoss();
  for (let step = 0; step < 2; step++) tf.tidy(() => void loss(cosines.mul(64), [0, 1, 2, 3]));
  document.querySelector('output').value = cosines.argMax(1).arraySync();`;

let folder: string;
let tarball: Uint8Array<ArrayBuffer>;
let tarballPath: string;

beforeAll(async () => {
  folder = await temporaryFolder();
  tarballPath = await pack(folder);
  tarball = new Uint8Array(await readFile(tarballPath));
});

afterAll(() => rm(folder, { recursive: true, force: true }));

describe('the packed package', () => {
  it('depends on nothing but tfjs-core as a peer, any 4.x from the lowest', () => {
    expect(manifest).not.toHaveProperty('dependencies');
    expect(manifest).not.toHaveProperty('optionalDependencies');
    expect(Object.keys(manifest.peerDependencies)).toEqual(['@tensorflow/tfjs-core']);
    expect(range).toMatch(/^\^4\.\d+\.\d+$/);
    expect(highest).toMatch(/^4\./);
  });

  it('holds both builds, sources for their maps, licence and README, and nothing else', () => {
    const files = createPackageFromTarballData(tarball).listFiles();
    const tops = new Set(files.map((file) => file.replace('/node_modules/@circlet/loss/', '').split('/')[0]));
    expect([...tops].sort()).toEqual(['LICENSE', 'README.md', 'commonjs', 'dist', 'package.json', 'src']);
    expect(files.filter((file) => /tsbuildinfo|test/.test(file))).toEqual([]);
  });

  it('carries the licence of the workspace', async () => {
    const [own, common] = await Promise.all(
      [join(import.meta.dirname, '../LICENSE'), join(workspace, 'LICENSE')].map((file) => readFile(file, 'utf8')),
    );
    expect(own).toBe(common);
  });

  it('passes publint', async () => {
    const { messages, pkg } = await publint({ pack: { tarball: tarball.buffer }, strict: true });
    expect(messages.map((message) => formatMessage(message, pkg))).toEqual([]);
  });

  it('has the right types for every way to resolve it', async () => {
    const result = await checkPackage(createPackageFromTarballData(tarball));
    if (result.types === false) throw new Error('the package has no types');
    expect(result.problems).toEqual([]);
    expect(Object.keys(result.entrypoints['.']?.resolutions ?? {})).toHaveLength(4);
  });
});

describe.each([
  ['lowest', lowest],
  ['highest', highest],
])('installed in an empty folder with plain tfjs, the %s of the peer range (%s)', (_which, version) => {
  let consumer: Consumer | undefined;

  beforeAll(async () => {
    consumer = await installed(tarballPath, `@tensorflow/tfjs@${version}`);
  }, 300_000);

  afterAll(() => consumer?.[Symbol.asyncDispose]());

  /** The installed folder, or a skipped test where no registry can be reached. */
  const ready = (skip: (note: string) => never): Consumer =>
    consumer ?? skip(`tfjs ${version} is not in npm's cache and no registry can be reached`);

  it('has that tfjs-core', async ({ skip }) => {
    expect(await versionOf('@tensorflow/tfjs-core', ready(skip).folder)).toBe(version);
  });

  it("runs the README's programs, with the output it states", async ({ skip }) => {
    const examples = await readmeExamples();
    expect(examples).toHaveLength(5);
    for (const { program, output } of examples) {
      await ready(skip).write('example.mjs', program);
      expect(await ready(skip).node('example.mjs')).toBe(output);
    }
  });

  if (version === highest) {
    it("trains dropout and batch norm if they are pasted into the README's programs for fit", async ({ skip }) => {
      const programs = (await readmeExamples()).filter(({ program }) => program.includes('tf.sequential'));
      expect(programs).toHaveLength(2);
      for (const { program } of programs) {
        // The first model that the program creates begins with two more layers.
        const pasted = program
          .replace('tf.sequential', 'withTrainingLayers')
          .replace(/^(import .*\n)+/, `$&${WITH_TRAINING_LAYERS}`);
        const output = await ready(skip).node(await ready(skip).write('pasted.mjs', `${pasted}\nreport();`));
        expect(output.trim().split('\n').at(-1)).toBe('dropped: true, tracked: true');
      }
    });

    it("learns in the README's loop with batch norm and dropout, and updates the running statistics", async ({
      skip,
    }) => {
      const readme = await readFile(join(import.meta.dirname, '../README.md'), 'utf8');
      const [, program] = /```js\n(import \* as tf from '@tensorflow\/tfjs';.*?)```/s.exec(readme)!;
      const report = 'console.log(layers[1].getWeights()[2].max().arraySync());';
      const output = await ready(skip).node(await ready(skip).write('loop.mjs', `${SEEDED_RANDOM}${program}${report}`));
      const [before, after, runningMean] = output.match(/\d\.\d+/g)!.map(Number);
      expect(before).toBeLessThan(0.6);
      expect(after).toBeGreaterThan(0.85);
      expect(runningMean).toBeGreaterThan(0);
    });

    it.skipIf(chromium === null)(
      "trains and saves a model in the README's page, and loads it again",
      async ({ skip }) => {
        const readme = await readFile(join(import.meta.dirname, '../README.md'), 'utf8');
        const html = /```html\n(.*?)```/s.exec(readme)![1]!;
        const loading = /```js\n(registerCosineHead.*?)```/s.exec(readme)![1]!;
        await ready(skip).write('index.html', html);
        await ready(skip).write(
          'load.html',
          html.replace(/(<script type="module">).*/s, `$1${loadingProgram(loading)}</script>`),
        );
        await using page = await pageIn(chromium!, ready(skip).folder);

        const [, first, last, backend] = /from (\d+) to (\d+) on (\w+)/.exec(await page.outputOf('index.html'))!;
        expect(Number(last)).toBeLessThan(Number(first) / 4);
        expect([backend, page.warnings]).toEqual(['webgl', []]);
        expect(await page.outputOf('load.html')).toBe('0,1,2,3');
        await expect.poll(() => page.warnings).toEqual([expect.stringContaining('not cosines')]);
      },
    );
  }

  it('runs from CommonJS', async ({ skip }) => {
    const [, example] = await readmeExamples();
    const program = example!.program.replaceAll(/^import (.*) from (.*);$/gm, (_line, names: string, from: string) => {
      return `const ${names.replace('* as ', '')} = require(${from});`;
    });
    await ready(skip).write('example.cjs', program);
    expect(await ready(skip).node('example.cjs')).toBe(example!.output);
  });

  it('gives the golden numbers', async ({ skip }) => {
    await ready(skip).write('golden.mjs', await goldenProgram());
    const { numCases, problems } = JSON.parse(await ready(skip).node('golden.mjs')) as Record<string, unknown>;
    expect(problems).toEqual([]);
    expect(numCases).toBeGreaterThan(70);
  });

  it('type-checks in ES modules and CommonJS', async ({ skip }) => {
    const program = `
      import * as tf from '@tensorflow/tfjs';
      import { circleLoss, type ClassHead, classHead, type LossResult, softmaxLoss } from '@circlet/loss';
      const result: LossResult = circleLoss({ gamma: 64 })(tf.zeros([2, 2]), tf.zeros([2], 'int32'));
      export const value: Promise<Float32Array> = result.loss.data<'float32'>();
      const any: tf.Tensor = tf.zeros([2, 2]);
      tf.dispose(tf.tidy(() => classHead(softmaxLoss())(any, tf.variable(any), any)));
      // A head that a user wrote for matrices still fits.
      const ofMatrices = (_embeddings: tf.Tensor2D, _weights: tf.Tensor2D) => result;
      export const heads: ClassHead[] = [ofMatrices, (embeddings, weights) => ofMatrices(embeddings, weights)];
      // @ts-expect-error γ is a number: fails where the types are lost
      circleLoss({ gamma: 'wide', margin: 0.4 });`;
    const files = await Promise.all(['example.mts', 'example.cts'].map((file) => ready(skip).write(file, program)));
    const compilerOptions = { noEmit: true, strict: true, skipLibCheck: true, module: 'nodenext', types: [] };
    await ready(skip).write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
    expect(await ready(skip).node(join(workspace, 'node_modules/typescript/bin/tsc'))).toBe('');
  });

  it('bundles for the browser and runs on the globals of a web worker', async ({ skip }) => {
    const [, example] = await readmeExamples();
    const entry = await ready(skip).write('browser.mjs', example!.program);
    const { metafile, outputFiles, warnings } = await build({
      entryPoints: [entry],
      bundle: true,
      platform: 'browser',
      format: 'iife',
      metafile: true,
      write: false,
      logLevel: 'silent',
    });
    expect(warnings).toEqual([]);
    expect(Object.values(metafile.outputs).flatMap(({ imports }) => imports)).toEqual([]);
    expect(Object.keys(metafile.inputs).filter((input) => input.startsWith('node:'))).toEqual([]);
    expect(Object.keys(metafile.inputs).filter((input) => input.includes('@circlet/loss/commonjs'))).toEqual([]);

    const lines: string[] = [];
    // What a web worker has of what tfjs asks for. It finds no canvas, hence no WebGL, and computes on the cpu backend.
    const log = (line: string) => (line.includes('WebGL') ? 0 : lines.push(line));
    const console = { log, warn: () => undefined, error: () => undefined };
    const worker = createContext({ console, setTimeout, performance, TextEncoder, WorkerGlobalScope: Object });
    runInContext('var self = globalThis;', worker);
    runInContext(outputFiles[0]!.text, worker);
    expect(`${lines.join('\n')}\n`).toBe(example!.output);
  });

  it("has gradients with only tfjs-core and the README's imports, in a bundle and in Node", async ({ skip }) => {
    const readme = await readFile(join(import.meta.dirname, '../README.md'), 'utf8');
    const program = `${/```js\n(import \* as tf from '@tensorflow\/tfjs-core'.*?)```/s.exec(readme)![1]}
      import { circleLoss } from '@circlet/loss';
      console.log(tf.grad((x) => circleLoss()(x, [0, 0, 1, 1]).loss)(tf.eye(4)).size);`;
    const entry = await ready(skip).write('core.mjs', program);
    const outfile = join(ready(skip).folder, 'core.cjs');
    const mainFields = ['module', 'main'];
    await build({ entryPoints: [entry], bundle: true, platform: 'node', mainFields, outfile, logLevel: 'error' });
    await ready(skip).write('layers.mjs', program.replace('core/dist/register_all_gradients', 'layers'));
    for (const file of ['core.cjs', 'layers.mjs']) expect(await ready(skip).node(file)).toBe('16\n');
  });

  it('leaves nothing in a bundle that does not use it', async ({ skip }) => {
    const entry = await ready(skip).write('unused.mjs', `import { circleLoss } from '@circlet/loss';`);
    const { outputFiles } = await build({ entryPoints: [entry], bundle: true, format: 'esm', write: false });
    expect(outputFiles[0]!.text.replaceAll(/\/\/.*|\s/g, '')).toBe('');
  });
});

async function versionOf(name: string, from: string = workspace): Promise<string> {
  const text = await readFile(join(from, 'node_modules', name, 'package.json'), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}
