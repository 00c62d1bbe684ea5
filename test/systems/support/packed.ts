import { exec } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { workspace } from '../../e2e/support/program.ts';

/** Packs the current build as `npm run pack` does, and installs it into a new project. `more` is appended to `npm install`. */
export async function installPacked(project: string, more: string): Promise<void> {
  // The variables that npm sets for this test would carry the checkout's settings.
  const inherited = Object.entries(process.env).filter(([name]) => !/^npm_(?!config_(?:registry|ca))/i.test(name));
  const run = async (cwd: string, command: string): Promise<string> =>
    (await promisify(exec)(command, { cwd, env: Object.fromEntries(inherited) })).stdout.trim();

  // Other tests read the checkout meanwhile, so the package is laid out elsewhere and is not built again.
  const staged = join(project, '../staged');
  await run(workspace, `node packages/circlet/scripts/stage.mjs "${staged}"`);
  for (const path of ['packages/circlet/bin', 'packages/circlet/entries']) {
    cpSync(join(workspace, path), join(staged, path), { recursive: true });
  }
  const manifest = JSON.parse(readFileSync(join(workspace, 'package.json'), 'utf8')) as object;
  writeFileSync(join(staged, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }));
  const tarball = await run(staged, 'npm pack --silent');

  mkdirSync(project, { recursive: true });
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  await run(project, `npm install --prefer-offline --no-audit ../staged/${tarball} ${more}`);
}

/** The `circlet` program in such a project. */
export const CIRCLET = 'node_modules/circlet/packages/circlet/bin/circlet.js';
