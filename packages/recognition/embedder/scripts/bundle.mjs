// Puts the parts of the page that compares two images into dist/page.
import { cpSync, mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { baseStyleFile } from '@circlet/api-page';
import { build } from 'esbuild';

const here = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));
const out = here('dist/page');
mkdirSync(out, { recursive: true });
await build({
  entryPoints: { page: here('src/browser/main.ts') },
  outdir: out,
  bundle: true,
  format: 'iife',
  target: ['chrome111', 'firefox115', 'safari16.4'],
  conditions: ['@circlet/source'],
  minify: true,
  legalComments: 'inline',
  logLevel: 'warning',
});
cpSync(here('static'), out, { recursive: true });
cpSync(baseStyleFile, `${out}/page.css`);
