import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { installed, pack, temporaryFolder } from './support/packed-package.ts';

const workspace = join(import.meta.dirname, '../../..');
const read = (file: string): Promise<string> => readFile(join(workspace, file), 'utf8');

it('the emoji example improves Recall@1 in one epoch, with the packed loss and the packages that it names', async ({
  skip,
}) => {
  const program = await read('packages/loss/examples/emoji.mjs');
  const [, names = '', vendors = ''] = /npm install \S+ (.*) @iconify-json\/\{(.*)\}/.exec(program) ?? [];
  const packages = await Promise.all(
    [...names.split(' '), ...vendors.split(',').map((vendor) => `@iconify-json/${vendor}`)].map(async (name) => {
      const { version } = JSON.parse(await read(`node_modules/${name}/package.json`)) as { version: string };
      return `${name}@${version}`;
    }),
  );
  const folder = await temporaryFolder();
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  await using consumer = await installed(await pack(folder), ...packages);
  if (consumer === undefined) return skip("the packages are not in npm's cache and no registry can be reached");

  const output = await consumer.node(await consumer.write('emoji.mjs', program), '1');
  const [before = NaN, after = NaN] = Array.from(output.matchAll(/Recall@1 .*: ([\d.]+)%/g), ([, value]) =>
    Number(value),
  );
  expect(after).toBeGreaterThan(before + 2);
  expect(await read('packages/loss/README.md')).toContain(output.slice(0, output.indexOf('\n')));
});
