import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export const manifestOf = (folder) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
export const isInWorkspace = (name) => name.startsWith('@circlet/');

/** Returns the folders of all apps and packages, relative to the workspace. */
export function projectFolders() {
  const parents = manifestOf(ROOT).workspaces.flatMap((glob) => /^((?:apps|packages).*)\/\*$/.exec(glob)?.[1] ?? []);
  return parents
    .flatMap((parent) => readdirSync(join(ROOT, parent)).map((name) => `${parent}/${name}`))
    .filter((folder) => existsSync(join(ROOT, folder, 'package.json')));
}

/** Returns the folders of the workspace's packages that the package in `folder` needs, directly or not. */
export function workspaceDependencies(folder, found = new Set()) {
  for (const name of Object.keys(manifestOf(folder).dependencies ?? {}).filter(isInWorkspace)) {
    const dependency = realpathSync(join(ROOT, 'node_modules', name));
    if (!found.has(dependency)) workspaceDependencies(dependency, found.add(dependency));
  }
  return [...found];
}
