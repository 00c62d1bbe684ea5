// The workspace's private packages are on no registry, so they travel in the dist/node_modules of a package that needs them.
// npm's own bundleDependencies would also pack their native dependencies, for one platform only, and tfjs-node-gpu, whose kernels
// the worker's bundle already contains.
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { manifestOf, ROOT, workspaceDependencies } from '../../../tools/nx-plugin/workspace.mjs';

/**
 * Copies files and folders without the build's own records. Source maps are kept beside the sources. With `sourceRoot`, those of the
 * JavaScript are kept too, and name each source by its path in the workspace, below that folder.
 */
export function copyFiles(from, files, to, sourceRoot) {
  const leftOut = files.includes('src') ? /\.tsbuildinfo$/ : /\.(?:map|tsbuildinfo)$/;
  const maps = [];
  const filter = (path) => {
    if (sourceRoot !== undefined && path.endsWith('.js.map')) maps.push(path);
    return !leftOut.test(path);
  };
  for (const file of files.filter((file) => existsSync(join(from, file)))) {
    cpSync(join(from, file), join(to, file), { recursive: true, filter });
  }
  for (const map of maps) copySourceMap(map, join(to, relative(from, map)), sourceRoot);
}

function copySourceMap(from, to, sourceRoot) {
  const map = JSON.parse(readFileSync(from, 'utf8'));
  const sources = map.sources.map((source) => {
    const inWorkspace = relative(ROOT, join(dirname(from), source));
    return relative(dirname(to), join(sourceRoot, inWorkspace)).replaceAll(sep, '/');
  });
  writeFileSync(to, JSON.stringify({ ...map, sources }));
}

/** Writes a package.json without the export condition that leads to the workspace's sources. */
export function writeManifest(folder, manifest) {
  mkdirSync(folder, { recursive: true });
  const text = JSON.stringify(manifest, (key, value) => (key === '@circlet/source' ? undefined : value), 2);
  writeFileSync(join(folder, 'package.json'), `${text}\n`);
}

/** Copies a README into a package. A link to a file that the package lacks becomes its path, and such an image is left out. */
export function writeReadme(from, out) {
  const isPacked = (link) =>
    /^(?:https?:|#)/.test(link) || (!link.startsWith('..') && existsSync(join(out, link.split('#')[0])));
  const pathOf = (link) => relative(ROOT, join(from, link.split('#')[0])).replaceAll(sep, '/');
  const text = readFileSync(join(from, 'README.md'), 'utf8')
    .replaceAll(/ *<img src="([^"]+)"[^>]*>\n?/g, (image, link) => (isPacked(link) ? image : ''))
    .replaceAll('<p>\n</p>\n\n', '')
    .replaceAll(/\[([^\][]+)\]\(([^)\s]+)\)/g, (whole, words, link) =>
      isPacked(link) ? whole : `${words} (\`${pathOf(link)}\`)`,
    );
  const note = "Paths such as `docs/README.md` name files of Circlet's repository.";
  writeFileSync(join(out, 'README.md'), `${text}\n${note}\n`);
}

/** Copies the built workspace packages that the package in `folder` needs into `out`/dist/node_modules. */
export function embedDependencies(folder, out, sourceRoot) {
  for (const dependency of workspaceDependencies(folder)) {
    const { name, version, type, sideEffects, exports, files } = manifestOf(dependency);
    const target = join(out, 'dist/node_modules', name);
    writeManifest(target, { name, version, type, sideEffects, exports });
    const built = files.filter((file) => !/^(?:src|commonjs|.*\.md)$/.test(file));
    copyFiles(dependency, built, target, sourceRoot);
  }
}

/** Replaces `out`/dist with the program and library `circlet`. Its stacks name the sources as files of `sourceRoot`. */
export function stageProgram(out, sourceRoot = out) {
  const folder = join(ROOT, 'packages/circlet');
  rmSync(join(out, 'dist'), { recursive: true, force: true });
  copyFiles(folder, ['dist'], out, sourceRoot);
  embedDependencies(folder, out, sourceRoot);
}
