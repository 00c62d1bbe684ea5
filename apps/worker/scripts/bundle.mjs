import { readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join, relative } from 'node:path';
import { bundleProgram } from '../../../tools/nx-plugin/bundle-program.mjs';
import { sourceDigest } from '../../../tools/nx-plugin/source-digest.mjs';
import { ROOT, workspaceDependencies } from '../../../tools/nx-plugin/workspace.mjs';

/** `loadTfjsNode` makes its own `require` with this line. Without the line, esbuild follows the calls. */
const OWN_REQUIRE = 'const require = createRequire(import.meta.url);';

/**
 * Inlines the 155 kernel files of tfjs-node-gpu and the package `@tensorflow/tfjs` that they require. The worker needs only the gradients
 * and chained ops that this package registers, so the layers, converter, data sets and other backends that it re-exports are left out.
 * tfjs-core stays outside, because a process may have only one.
 *
 * @type {import('esbuild').Plugin}
 */
const tfjsKernels = {
  name: 'tfjs-kernels',
  setup({ onResolve, onLoad }) {
    onLoad({ filter: /[\\/]backend[\\/]tfjs-node\.js$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8');
      if (!text.includes(OWN_REQUIRE))
        throw new Error(`${path} no longer contains "${OWN_REQUIRE}"; adapt this script.`);
      return { contents: text.replace(OWN_REQUIRE, '') };
    });
    onResolve({ filter: /^@tensorflow\/tfjs(?:-node-gpu\/.*)?$/ }, ({ path, importer, kind }) =>
      kind === 'require-call' ? { path: createRequire(importer).resolve(path) } : undefined,
    );
    onResolve({ filter: /^@tensorflow\/tfjs-(?:layers|converter|data|backend-\w+)$/ }, ({ path, importer }) =>
      importer.replaceAll('\\', '/').endsWith('/@tensorflow/tfjs/dist/tf.node.js')
        ? { path, namespace: 'empty' }
        : undefined,
    );
    onLoad({ filter: /.*/, namespace: 'empty' }, () => ({ contents: 'module.exports = {};' }));
  },
};

await bundleProgram(import.meta.url, [tfjsKernels]);

const folder = join(import.meta.dirname, '..');
const dist = join(folder, 'dist');
const projects = [folder, ...workspaceDependencies(folder)].map((path) => relative(ROOT, path).replaceAll('\\', '/'));
const { CODE_FILE, programDigest } = await import('../dist/code-hash.js');
// The manifests among the sources pin the exact versions of the libraries. Their own versions are left out, because
// `nx release` raises them after it has packed the program.
const code = { sources: sourceDigest(ROOT, projects, [], { withoutVersions: true }), program: programDigest(dist) };
await writeFile(join(dist, CODE_FILE), JSON.stringify(code));
