// Lays out the installable package in the root's dist/. npm runs this as `prepare` for `npm run pack` and for an install from a git URL.
//
// The workspace's packages are on no registry, so they travel in dist/node_modules. npm's own bundleDependencies would also pack their
// native dependencies, for one platform only, and tfjs-node-gpu, whose kernels the worker's bundle already contains.
// usage: node stage.mjs [FOLDER], where a test names another folder than the root
import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const manifestOf = (folder) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
const isShipped = (path) => !/(?:\.map|\.tsbuildinfo|\.built)$/.test(path);

/** The folders of the workspace's packages that `circlet` needs, by name. */
const packages = new Map();
(function collect(folder) {
  for (const name of Object.keys(manifestOf(folder).dependencies ?? {})) {
    if (!name.startsWith('@circlet/') || packages.has(name)) continue;
    packages.set(name, realpathSync(join(root, 'node_modules', name)));
    collect(packages.get(name));
  }
})(join(root, 'packages/circlet'));

const out = join(process.argv[2] ?? root, 'dist');
rmSync(out, { recursive: true, force: true });
cpSync(join(root, 'packages/circlet/dist'), out, { recursive: true, filter: isShipped });
for (const [name, folder] of packages) {
  const { version, type, sideEffects, exports, files } = manifestOf(folder);
  const target = join(out, 'node_modules', name);
  mkdirSync(target, { recursive: true });
  writeFileSync(join(target, 'package.json'), JSON.stringify({ name, version, type, sideEffects, exports }));
  for (const file of files.filter(
    (file) => !/^(?:src|commonjs|.*\.md)$/.test(file) && existsSync(join(folder, file)),
  )) {
    cpSync(join(folder, file), join(target, file), { recursive: true, filter: isShipped });
  }
}
