import { spawn } from 'node:child_process';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { killGroup, OWN_GROUP } from '@circlet/common/system';
import { ESLint, Linter } from 'eslint';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryPlace } from '../e2e/support/place.ts';
import { workspace } from '../e2e/support/program.ts';

/** It starts a rank, the threads of a large all-reduce, a decoder, and the thread that calibrates a large index. */
const PROGRAM = `
import { forkGroup } from '@circlet/collective';
import { imageLoader, openDataset } from '@circlet/data';
import { openIndex } from 'circlet';

process.send('ready'); // Process managers await this message, and rank 0 must ignore it.
const group = await forkGroup(2);
const sums = new Float32Array(2 ** 20).fill(group.rank + 1);
await group.allReduce(sums, { name: 'sums' });
await group.barrier({ name: 'end' });
await group[Symbol.asyncDispose]();
if (group.rank === 0) {
  const loader = imageLoader(await openDataset('images'), { shape: { height: 8, width: 8, channels: 3 }, seed: 1 });
  const { images } = await loader.load({ items: [0, 1], augment: null });
  await loader[Symbol.asyncDispose]();

  const model = { sha256: 'a'.repeat(64), dimension: 16, embed: async () => [] };
  const near = (at) => Array.from({ length: 16 }, (_, d) => Math.cos((at % 100) * (d + 1) ** 2) + Math.sin(at * d) / 50);
  const index = await openIndex('index', { model, onWarning() {} });
  await index.addAll(Array.from({ length: 600 }, (_, at) => ({ vector: near(at), label: 'thing-' + (at % 100) })));
  console.log([sums.at(-1), images.length, (await index.identify(near(3))).label].join(' '));
  await index.close();
}`;

it('processes and threads work under node --watch', async () => {
  using place = temporaryPlace();
  symlinkSync(join(workspace, 'node_modules'), join(place.path, 'node_modules'), 'junction');
  writeFileSync(join(place.path, 'app.mjs'), PROGRAM);
  const watcher = spawn(process.execPath, ['--watch', 'app.mjs'], {
    cwd: place.path,
    stdio: ['ignore', 'pipe', 'inherit'],
    ...OWN_GROUP,
  });
  onTestFinished(() => killGroup(watcher.pid));
  const lines = [];
  for await (const line of createInterface({ input: watcher.stdout })) {
    lines.push(line);
    if (/(Completed|Failed) running/.test(line)) break;
  }
  expect(lines).toEqual([expect.stringContaining('3 384 thing-3'), expect.stringContaining('Completed')]);
});

it("a package's lint rules refuse what breaks in another realm or under node --watch", async () => {
  const { rules } = (await new ESLint({ cwd: workspace }).calculateConfigForFile(
    'packages/data/src/index.ts',
  )) as Required<Linter.Config>;
  const config = { rules: { 'no-restricted-syntax': rules['no-restricted-syntax'] } };
  const refused = [
    ...['Float32Array', 'BigInt64Array', 'ArrayBuffer', 'URL', 'Blob', 'Error'].map((name) => `x instanceof ${name}`),
    'x.constructor === Uint8Array',
    'Object.getPrototypeOf(x) === Object.prototype',
    "import { isDeepStrictEqual } from 'node:util'",
    "import { fork } from 'node:child_process'",
    'spawnSync(process.execPath, [])',
    'new Worker(entry)',
  ];
  const allowed = ['x instanceof DataError', 'x instanceof PickledArray', "spawn('ssh', [])"];
  const linter = new Linter();
  expect([...refused, ...allowed].filter((code) => linter.verify(code, config).length > 0)).toEqual(refused);
});
