import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { runInNewContext } from 'node:vm';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { documentedPlugins } from '../docs/support/plugins.ts';
import { temporaryPlace } from '../e2e/support/place.ts';
import { workspace } from '../e2e/support/program.ts';

// These tests install the last commit outside the checkout, with npm's defaults, and download TensorFlow into an empty cache.
const MINUTES_20 = 1_200_000;

const PROGRAM = `import { embed, evaluate, train, type TrainResult } from 'circlet';
const run: TrainResult = await train({ recipe: RECIPE, workers: 2, threads: 1, skipEmbeddings: true });
const { images } = await evaluate({ model: run.directory });
const { rows } = await embed({ model: run.directory, images: DATA, output: 'all.npy' });
console.log(JSON.stringify({ steps: run.steps, images, rows }));
`;

/** This program uses the project's own tfjs-core and backend, so it fails if Circlet brings a second engine. */
const BROWSER_PROGRAM = `import * as tf from '@tensorflow/tfjs-core';
import '@tensorflow/tfjs-backend-cpu';
import { loadEmbedder, similarity } from 'circlet/embedder';
import { circleLoss } from 'circlet/loss';
const loss = circleLoss({ gamma: 80, margin: 0.4 });
const rows = tf.tensor2d([[1, 0], [1, 1], [0, 1], [-1, 1]]);
const value: tf.Scalar = loss(rows, [0, 0, 1, 1]).loss;
const cosine: number = similarity(Float32Array.of(1, 0), Float32Array.of(1, 0));
console.log(JSON.stringify([value instanceof tf.Tensor, value.arraySync() > 0, cosine, typeof loadEmbedder]));
`;

const EMBEDDER_PROGRAM = `import '@tensorflow/tfjs-backend-cpu';
import { loadEmbedder } from 'circlet/embedder';
import { folder } from 'circlet/embedder/folder';
const embedder = await loadEmbedder(folder('page'));
const [row] = await embedder.embed([{ width: 8, height: 8, data: new Uint8Array(192).fill(9) }]);
console.log(Math.hypot(...(row ?? [])).toFixed(3));
`;

describe('an installation', { timeout: MINUTES_20 }, () => {
  const place = temporaryPlace();
  const clone = join(place.path, 'clone');
  // The variables that npm and Nx set for this test would carry the checkout's settings, ignore-scripts among them.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:npm_(?!config_(?:registry|cache|cafile))|NX_|CIRCLET_|FORCE_COLOR)/.test(name),
  );
  const env = {
    ...Object.fromEntries(inherited),
    XDG_CACHE_HOME: join(place.path, 'cache'),
    CIRCLET_HEARTBEAT_TIMEOUT: '120',
    CIRCLET_HANG_TIMEOUT: '120',
  };
  const run = async (cwd: string, program: string, ...args: string[]) =>
    (await promisify(execFile)(program, args, { cwd, env, maxBuffer: 2 ** 26 })).stdout;

  beforeAll(() => run(place.path, 'git', 'clone', '--quiet', workspace, clone));
  afterAll(() => place[Symbol.dispose]());

  async function worksFrom(name: string, ...source: string[]) {
    const project = join(place.path, name);
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
    await run(project, 'npm', 'install', ...source);
    expect(existsSync(join(project, 'node_modules/@tensorflow/tfjs-node-gpu'))).toBe(false);
    const circlet = (...args: string[]) => run(project, 'npx', '--no', 'circlet', ...args);
    expect(await circlet('help', 'join', 'install')).toMatch(
      /^Usage: npx circlet join [^]*^Usage: npx circlet install /m,
    );

    const printed = await circlet('launch', '--steps=2');
    expect(printed).toContain('npx circlet evaluate');
    expect(printed).not.toContain('nx run');
    expect(readdirSync(join(project, 'runs/latest'))).toEqual(expect.arrayContaining(['model.safetensors', 'report']));
    await circlet('export', '--model=runs/latest', '--format=tfjs', '--page', '--out=page');
    expect(readdirSync(join(project, 'page'))).toContain('index.html');

    cpSync(join(workspace, 'examples'), join(project, 'examples'), { recursive: true });
    await circlet('launch', '--recipe=examples/recipe.yaml', '--steps=2', '--run-dir=own', '--skip-embeddings');
    await circlet('export', '--model=own', '--plugin=examples/own-model.mjs', '--format=onnx', '--out=own.onnx');
    expect(existsSync(join(project, 'own.onnx'))).toBe(true);

    const program = PROGRAM.replace('RECIPE', JSON.stringify(place.recipe({ steps: 3 }))).replace(
      'DATA',
      JSON.stringify(place.data),
    );
    writeFileSync(join(project, 'main.ts'), program);
    writeFileSync(join(project, 'browser.ts'), BROWSER_PROGRAM);
    writeFileSync(join(project, 'embedder.ts'), EMBEDDER_PROGRAM);
    const plugins = documentedPlugins();
    expect(plugins.size).toBeGreaterThanOrEqual(12);
    for (const [file, source] of plugins) writeFileSync(join(project, file), source);
    // The guide has users install tfjs for a layers model. Its types are all that is needed here.
    await run(project, 'npm', 'install', '--ignore-scripts', '@tensorflow/tfjs@4.22.0');
    const tsc = join(workspace, 'node_modules/typescript/bin/tsc');
    await run(
      project,
      'node',
      tsc,
      '--strict',
      '--skipLibCheck',
      '--module',
      'nodenext',
      '--target',
      'es2022',
      ...['main.ts', 'browser.ts', 'embedder.ts', ...plugins.keys()],
    );
    expect(JSON.parse(await run(project, 'node', 'main.js'))).toEqual({ steps: 3, images: 24, rows: 48 });
    expect(await run(project, 'node', 'embedder.js')).toBe('1.000\n');

    const { metafile } = await build({
      ...{ absWorkingDir: project, entryPoints: ['browser.ts'], outfile: 'bundle.js' },
      ...{ bundle: true, platform: 'browser', metafile: true },
    });
    const cores = Object.keys(metafile.inputs).filter((file) => file.endsWith('tfjs-core/dist/engine.js'));
    expect(cores).toEqual(['node_modules/@tensorflow/tfjs-core/dist/engine.js']);
    // The bundle runs where there is no `process` and no `require`.
    const lines: string[] = [];
    const page = { console: { log: (line: string) => lines.push(line) }, document: {}, location: { search: '' } };
    const globals = { ...page, navigator: {}, performance, TextEncoder, TextDecoder, setTimeout };
    runInNewContext(`globalThis.window = globalThis; ${readFileSync(join(project, 'bundle.js'), 'utf8')}`, globals);
    expect([...lines, (await run(project, 'node', 'browser.js')).trim()]).toEqual(
      Array(2).fill('[true,true,1,"function"]'),
    );
  }

  it('works from the tarball of npm run pack, and npx circlet works in the clone', async () => {
    await run(clone, 'npm', 'ci');
    expect(await run(clone, 'npx', '--no', 'circlet', 'help')).toContain('npx circlet launch');
    await run(clone, 'npm', 'run', 'pack');
    const tarballs = readdirSync(clone).filter((file) => file.endsWith('.tgz'));
    expect(tarballs).toEqual([expect.stringMatching(/^circlet-.*\.tgz$/)]);
    await worksFrom('from-tarball', join(clone, tarballs[0] ?? ''));
  });

  it('works from a git URL', () => worksFrom('from-git', '--allow-git=root', `git+file://${clone}`));
});
