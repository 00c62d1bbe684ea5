import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify, stripVTControlCharacters } from 'node:util';
import sharp from 'sharp';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { read, root } from '../docs/support/markdown.ts';

/** What each README tells users to install beside the tarball. */
const LIBRARIES = {
  loss: ['@tensorflow/tfjs@4.22.0'],
  backbone: ['@tensorflow/tfjs@4.22.0'],
  data: ['@types/node@26'],
  collective: ['@types/node@26'],
};
const RELEASED = [...Object.keys(LIBRARIES), 'circlet'];

const scratch = mkdtempSync(join(tmpdir(), 'circlet-libraries-'));
const requests: string[] = [];
const server = createServer((request, response) => {
  requests.push(`${request.method} ${request.url}`);
  response.writeHead(404).end('{}');
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const registry = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;

async function run(cwd: string, program: string, args: string[], variables: object = {}): Promise<string> {
  // The variables that npm and Nx set for this test would carry the checkout's settings.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:npm_(?!config_(?:registry|ca))|NX_)/.test(name),
  );
  const env = { ...Object.fromEntries(inherited), NX_DAEMON: 'false', ...variables };
  const { stdout } = await promisify(execFile)(program, args, { cwd, env, maxBuffer: 2 ** 26 }).catch(
    (error: Error & { stdout: string }) => expect.fail(`${error.message}${error.stdout}`),
  );
  return stripVTControlCharacters(stdout);
}

afterAll(() => {
  server.close();
  rmSync(scratch, { recursive: true });
});

async function writePhotos(folder: string) {
  for (let image = 0; image < 12; image++) {
    const subfolder = join(folder, `class-${image % 3}`);
    mkdirSync(subfolder, { recursive: true });
    const create = { width: 40, height: 40, channels: 3, background: { r: 20 * image, g: 0, b: 0 } } as const;
    await sharp({ create }).toFile(join(subfolder, `${image}.png`));
  }
}

const loopback = { npm_config_registry: registry, npm_config_update_notifier: 'false' };
const gitState = async () => (await run(root, 'git', ['tag'])) + (await run(root, 'git', ['diff', 'HEAD', '--stat']));
const stateBefore = await gitState();
let versioned: string;

// This is `nx release 9.0.0 --dry-run`, which begins with the `pack` targets. Other tests run the build meanwhile, so Nx must not
// write it again, and only its API can say so.
beforeAll(async () => {
  const { release } = JSON.parse(read('nx.json')) as { release: { version: { preVersionCommand: string } } };
  const pack = release.version.preVersionCommand.replace(/--destination=\S+/, `--destination=${scratch}`);
  const config = { version: { preVersionCommand: `${pack} --excludeTaskDependencies` } };
  const options = { specifier: '9.0.0', dryRun: true, firstRelease: true, skipPublish: true, verbose: true };
  const script = `const { ReleaseClient } = require('nx/release');
    new ReleaseClient(${JSON.stringify(config)}).release(${JSON.stringify(options)}).then(() => process.exit());`;
  versioned = await run(root, 'node', ['--eval', script], loopback);
});

describe('a library alone', () => {
  it.each(Object.entries(LIBRARIES))('%s installs, and its README compiles and runs', async (name, others) => {
    const project = join(scratch, name);
    await writePhotos(join(project, 'photos'));
    writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
    const tarballs = readdirSync(scratch).filter((file) => file.startsWith(`circlet-${name}-`));
    const flags = ['--prefer-offline', '--no-audit', `--@circlet:registry=${registry}`];
    requests.length = 0;
    await run(project, 'npm', ['install', ...flags, `../${tarballs.join()}`, ...others]);
    expect(requests).toEqual([]);

    const readme = read(`packages/${name}/README.md`);
    const examples = [...readme.matchAll(/```ts\n(.*?)```\s+```text\n(.*?)```/gs)];
    expect(examples[0]?.index).toBe(readme.indexOf('```'));
    const sources = examples.map(([, program = ''], index) => {
      writeFileSync(join(project, `example-${index}.ts`), program);
      return `example-${index}.ts`;
    });
    if (name === 'loss') {
      // The lines of the main README leave out what any tfjs program has.
      const [, lines] = /```ts\n(import \{ circleLoss.*?)```/s.exec(read('README.md')) ?? expect.unreachable();
      const given = `import * as tf from '@tensorflow/tfjs';
        declare const model: tf.LayersModel, optimizer: tf.Optimizer, images: tf.Tensor, labels: tf.Tensor;`;
      writeFileSync(join(project, 'lines.ts'), `${given}\n${lines}`);
      sources.push('lines.ts');
    }
    // The declarations of tfjs do not pass a check of libraries.
    const types = others[0]?.startsWith('@types') ? ['--types', 'node'] : ['--skipLibCheck'];
    const options = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--skipDefaultLibCheck', ...types];
    await run(project, 'node', [join(root, 'node_modules/typescript/bin/tsc'), ...options, ...sources]);
    for (const [index, [, , output]] of examples.entries()) {
      expect(await run(project, 'node', [`example-${index}.js`])).toBe(output);
    }

    const { exports } = JSON.parse(read(`packages/${name}/package.json`)) as { exports: object };
    const entries = Object.keys(exports).filter((path) => !path.endsWith('.json'));
    const imports = entries.map((path) => `import '@circlet/${name}${path.slice(1)}';`);
    await run(project, 'node', ['--input-type=module', '--eval', imports.join('')]);
    await run(project, 'node', ['--input-type=commonjs', '--eval', `require('@circlet/${name}')`]);
  });

  it.each(RELEASED)('%s is packed with a README whose links lead to packed files', (name) => {
    const folder = join('.release', name);
    const links = [...read(join(folder, 'README.md')).matchAll(/(?:\]\(|src=")(?!https?:|#)([^)"#]+)/g)];
    const dead = links.filter(([, link = '']) => link.startsWith('..') || !existsSync(join(root, folder, link)));
    expect(dead.map(([, link]) => link)).toEqual([]);
  });
});

describe('the example that joins the four libraries', () => {
  const project = join(scratch, 'data-parallel');
  const example = read('examples/data-parallel.mjs');

  beforeAll(async () => {
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{}');
    for (const file of readdirSync(scratch).filter((name) => name.endsWith('.tgz'))) {
      copyFileSync(join(scratch, file), join(project, file));
    }
    const install = /npm install .*?[^\\]\n/s.exec(example)![0].replaceAll(/^\/\//gm, '').trim();
    await run(project, 'bash', ['-c', `${install} --prefer-offline --no-audit --@circlet:registry=${registry}`]);
  });

  /** Runs the program, whose ranks also print a hash of their weights and their warnings. */
  async function train(program: string) {
    const ending = `const { createHash } = await import('node:crypto');
      const weights = [...Object.values(model.parameters), classWeights].map((variable) => variable.arraySync());
      console.log('weights', createHash('sha256').update(JSON.stringify(weights)).digest('hex'));`;
    writeFileSync(
      join(project, 'train.mjs'),
      `console.warn = (text) => console.log('warning', text);\n${program}\n${ending}`,
    );
    const output = await run(project, 'node', ['train.mjs']);
    expect(output).not.toContain('warning');
    const [first, ...others] = output.match(/^weights .*/gm) ?? [];
    expect(others).toEqual([first]);
    const [before = NaN, after = NaN] = Array.from(output.matchAll(/Recall@1 .*: ([\d.]+)%/g), ([, value]) =>
      Number(value),
    );
    return { before, after };
  }

  it('beats its untrained network on unseen classes, and its two ranks end with the same weights', async () => {
    const { before, after } = await train(example);
    // The batch norms' running statistics change the score even at a learning rate of 0. They settle within 30 steps.
    const control = await train(
      example.replace(/(LEARNING_RATE =) .*;/, '$1 0;').replace(/(NUM_STEPS =) .*;/, '$1 30;'),
    );
    expect(after).toBeGreaterThan(Math.max(before, control.after) + 5);
  });
});

describe('a dry run of nx release', () => {
  it('versions and tags the five packages', () => {
    const updated = [...versioned.matchAll(/9\.0\.0 written to manifest: (\S+)/g)].map(([, file]) => file);
    // The program reads its own version from @circlet/common.
    const folders = [
      ...RELEASED.flatMap((name) => [`packages/${name}`, `.release/${name}`]),
      ...['.', 'packages/common', '.release/circlet/dist/node_modules/@circlet/common'],
    ];
    expect(updated.sort()).toEqual(folders.map((folder) => join(folder, 'package.json')).sort());
    for (const name of RELEASED) expect(versioned).toContain(`git tag --annotate ${name}@9.0.0`);
  });

  it('would publish what the pack targets laid out, and changes nothing', async () => {
    const publish = ['release', 'publish', '--dry-run', `--registry=${registry}`, `--projects=${RELEASED.join()}`];
    const published = await run(root, join(root, 'node_modules/.bin/nx'), publish, loopback);
    // Nx cuts off a long list of files, and what follows it, so only the headings are certain.
    const names = [...published.matchAll(/(\S+)@X\.X\.X-dry-run/g)].map(([, name]) => name);
    expect(new Set(names)).toEqual(new Set(['circlet', ...Object.keys(LIBRARIES).map((name) => `@circlet/${name}`)]));
    const program = readdirSync(scratch).filter((file) => /^circlet-\d/.test(file));
    expect((await run(scratch, 'tar', ['-tzf', ...program])).split('\n')).toEqual(
      expect.arrayContaining([
        'package/dist/node_modules/@circlet/worker/dist/main.js',
        'package/packages/circlet/bin/circlet.js',
      ]),
    );
    for (const name of RELEASED)
      expect(read(`.release/${name}/package.json`)).not.toMatch(/"private"|"@circlet\/\w+":/);
    expect(requests.filter((request) => !request.startsWith('GET'))).toEqual([]);
    expect(await gitState()).toBe(stateBefore);
  });
});
