// The Nx target `pack`. It lays out a built project in .release/PROJECT, which `nx release` publishes, and packs that folder.
// usage: node pack.mjs PROJECT [--destination=FOLDER], where the tarball's folder is the workspace's root by default
import { execSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { isInWorkspace, manifestOf, ROOT, workspaceDependencies } from '../../../tools/nx-plugin/workspace.mjs';
import { copyFiles, embedDependencies, stageProgram, writeManifest, writeReadme } from './layout.mjs';

const WORKSPACE_KEYS = ['private', 'workspaces', 'scripts', 'devDependencies', 'overrides', 'nx'];

const { values, positionals } = parseArgs({ allowPositionals: true, options: { destination: { type: 'string' } } });
const [project] = positionals;
const out = join(ROOT, '.release', project);
rmSync(out, { recursive: true, force: true });
const manifest = project === 'circlet' ? layOutProgram() : layOutLibrary(join(ROOT, 'packages', project));
copyFiles(ROOT, ['LICENSE'], out);
writeManifest(out, Object.fromEntries(Object.entries(manifest).filter(([key]) => !WORKSPACE_KEYS.includes(key))));

const destination = resolve(values.destination ?? ROOT);
mkdirSync(destination, { recursive: true });
const tarball = execSync(`npm pack "${out}" --loglevel=warn`, { cwd: destination, encoding: 'utf8' }).trim();
console.log(`Install it with: npm install ${join(destination, tarball)}`);

/** The root's package.json is the manifest of `circlet`. */
function layOutProgram() {
  const root = manifestOf(ROOT);
  copyFiles(ROOT, [...Object.values(root.bin), ...root.files.filter((file) => file !== 'dist')], out);
  stageProgram(out);
  writeReadme(ROOT, out);
  return root;
}

/** A library takes over the outside dependencies of the packages that it embeds. */
function layOutLibrary(folder) {
  const own = manifestOf(folder);
  copyFiles(folder, own.files, out);
  writeReadme(folder, out);
  embedDependencies(folder, out);
  const manifests = [...workspaceDependencies(folder).map(manifestOf), own];
  const merged = (kind, excluded = {}) => {
    const entries = manifests
      .flatMap((manifest) => Object.entries(manifest[kind] ?? {}))
      .filter(([name]) => !isInWorkspace(name) && !(name in excluded));
    return entries.length === 0 ? undefined : Object.fromEntries(entries.sort());
  };
  // A peer must not be a dependency too, or the library could get a second tfjs engine beside the user's.
  const peerDependencies = merged('peerDependencies');
  return {
    ...own,
    dependencies: merged('dependencies', peerDependencies),
    optionalDependencies: merged('optionalDependencies'),
    peerDependencies,
  };
}
