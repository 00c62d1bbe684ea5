import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { buildSync } from 'esbuild';
import { expect, it } from 'vitest';
import { errorText } from '../src/errors.ts';
import { withSourceStack } from '../src/source-stack.ts';

const SOURCE = `interface Unused {
  field: number;
}
function fail(depth: number): void { console.log(new Error(String(depth)).stack); }

[1].forEach((depth: number) => fail(depth));`;

const positions = (stack: string) => stack.match(/main\.[jt]s:\d+:\d+/g);

it('names the positions that Node itself finds with source maps, and keeps a frame whose map is missing or broken', async () => {
  await using folder = await temporaryFolder();
  const [source, outfile] = [join(folder.path, 'main.ts'), join(folder.path, 'my build (é)/main.js')];
  writeFileSync(source, SOURCE);
  writeFileSync(join(folder.path, 'package.json'), '{ "type": "module" }');
  const build = () => buildSync({ entryPoints: [source], outfile, sourcemap: true });
  const run = (...flags: string[]) => spawnSync(process.execPath, [...flags, outfile], { encoding: 'utf8' }).stdout;
  build();
  const stack = run();
  const reported = () => errorText(Object.assign(new Error(), { stack }));

  rmSync(`${outfile}.map`);
  expect(reported()).toBe(stack);
  writeFileSync(`${outfile}.map`, '{"version"');
  expect(reported()).toBe(stack);
  build();
  expect(reported()).toContain(`at fail (${source}:4:`);
  expect(positions(reported())).toEqual(positions(run('--enable-source-maps')));
});

it.each([null, 'text', Object.freeze(new Error('frozen'))])('passes %s on', (thrown) => {
  expect(withSourceStack(thrown)).toBe(thrown);
});
