import { build } from 'esbuild';

/** Bundles the browser's program of the project in the working folder into `dist/page/NAME.js`. */
export function bundlePage(name, format = 'iife') {
  return build({
    entryPoints: { [name]: 'src/browser/main.ts' },
    outdir: 'dist/page',
    bundle: true,
    format,
    target: ['chrome111', 'firefox115', 'safari16.4'],
    conditions: ['@circlet/source'],
    minify: true,
    legalComments: 'inline',
    logLevel: 'warning',
  });
}
