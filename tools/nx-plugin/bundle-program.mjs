import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/**
 * These packages stay external: most look for add-ons or other files beside themselves, and a process may have only one
 * tfjs-core.
 */
const EXTERNAL = /^(?:koffi|pg|pino|sharp|zeromq|@tensorflow\/.*)$/;

/** It captures the name of a file's project, and the file's path below `src` or `dist`. */
const WORKSPACE_FILE =
  /[\\/](?:packages|apps|@circlet)[\\/](?:(?:cluster|recognition|runtime)[\\/])?([^\\/]+)[\\/](?:src|dist)[\\/](.*)$/;

/** Each output file begins by defining `require` for the inlined CommonJS modules. An old Node must get past this line. */
const BANNER = `const require = process.getBuiltinModule?.('node:module').createRequire(import.meta.url);`;

/** The program is imported after the check, because an old Node cannot even parse it. */
const ENTRY = `${readFileSync(new URL('check-node.js', import.meta.url), 'utf8')}await import('./src/main.ts');`;

/**
 * Bundles a program into `dist/main.js`, which replaces tsc's, and chunks in `dist/program`, because resolving and
 * linking 700 modules takes longer than running them. Dynamic imports stay in separate chunks.
 *
 * @param {string} script URL of the project's scripts/bundle.mjs
 * @param {import('esbuild').Plugin[]} plugins The program's own plugins, which come before the common ones.
 */
export async function bundleProgram(script, plugins = []) {
  const root = fileURLToPath(new URL('..', script));
  await rm(`${root}dist/program`, { recursive: true, force: true });
  await build({
    absWorkingDir: root,
    stdin: { contents: ENTRY, resolveDir: root },
    entryNames: 'main',
    outdir: 'dist',
    chunkNames: 'program/[name]-[hash]',
    bundle: true,
    splitting: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    banner: { js: BANNER },
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'warning',
    plugins: [...plugins, requireExternals, keepModuleUrls],
  });
}

/**
 * Loads the external packages, which are all CommonJS, with `require`. An import would make Node scan their text for
 * export names, which takes five times as long as running tfjs-core.
 *
 * @type {import('esbuild').Plugin}
 */
const requireExternals = {
  name: 'require-externals',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: EXTERNAL }, ({ path, kind }) =>
      kind === 'require-call' ? { path, external: true } : { path, namespace: 'required' },
    );
    onLoad({ filter: /.*/, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = require(${JSON.stringify(path)});`,
      resolveDir: '.',
    }));
  },
};

/**
 * Rewrites `import.meta` in bundled modules to their location in their own package, so that they still find the files
 * beside them.
 *
 * @type {import('esbuild').Plugin}
 */
const keepModuleUrls = {
  name: 'keep-module-urls',
  setup({ onLoad }) {
    onLoad({ filter: WORKSPACE_FILE }, ({ path }) => {
      // esbuild asks for hundreds of files at once, which a job's limit on open files may not allow.
      const text = readFileSync(path, 'utf8');
      if (!text.includes('import.meta.')) return undefined;
      const [, name = '', file = ''] = WORKSPACE_FILE.exec(path.replaceAll('\\', '/')) ?? [];
      const moduleUrl = `new URL('${file.replace(/ts$/, 'js')}', import.meta.resolve('@circlet/${name}'))`;
      return {
        loader: path.endsWith('.ts') ? 'ts' : 'js',
        contents: text
          .replaceAll('import.meta.url', `${moduleUrl}.href`)
          .replaceAll(
            'import.meta.dirname',
            `process.getBuiltinModule('node:url').fileURLToPath(new URL('.', ${moduleUrl}))`,
          ),
      };
    });
  },
};
