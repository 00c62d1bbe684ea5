import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { REFERENCE_FOLDER } from '../../tools/reference/src/markdown.ts';
import { NX_EXECUTORS_FOLDER, nxExecutorFiles } from '../../tools/reference/src/nx-executors.ts';
import { PAGES } from '../../tools/reference/src/pages.ts';

it.each(Object.entries(PAGES))('docs/reference/%s is up to date', { timeout: 120_000 }, async (name, render) => {
  const stored = readFileSync(join(REFERENCE_FOLDER, name), 'utf8');
  expect(stored, `docs/reference/${name} is stale. Run: npm run reference`).toBe(await render());
});

it("the schemas of Nx's executors are up to date", { timeout: 120_000 }, async () => {
  const stored = readdirSync(NX_EXECUTORS_FOLDER).map((name) => [
    name,
    readFileSync(join(NX_EXECUTORS_FOLDER, name), 'utf8'),
  ]);
  expect(Object.fromEntries(stored), 'They are stale. Run: npm run reference').toEqual(await nxExecutorFiles());
});
