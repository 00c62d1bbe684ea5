// Puts the page's script, styles and HTML into dist/page.
import { cpSync, mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const here = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));
const out = here('dist/page');
mkdirSync(out, { recursive: true });
await build({
  entryPoints: { recognise: here('src/browser/main.ts') },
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
