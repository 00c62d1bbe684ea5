import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { temporaryFolder } from '@circlet/testing/folders';
import { expect, it } from 'vitest';
import { projectFolders } from '../../tools/nx-plugin/workspace.mjs';
import { workspace } from '../e2e/support/program.ts';

const list = (folder: string) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => name.replaceAll('\\', '/'));

function write(file: string, text = '') {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}

it('removes the output of renamed and deleted sources, and leaves the rest to running programs', async () => {
  await using folder = await temporaryFolder();
  const kept = ['src/a/b.ts', 'src/case.ts', 'dist/a/b.js', 'dist/a/b.js.map', 'dist/a/b.d.ts', 'commonjs/dist/a/b.js'];
  const stale = [
    'dist/a.js',
    'dist/a/c.d.ts.map',
    'dist/Case.js',
    'dist/page/old.css',
    'dist/.tsbuildinfo',
    'commonjs/dist/c.js',
    'generated/old.js',
  ];
  for (const name of [...kept, ...stale]) write(join(folder.path, name));
  for (const script of ['generate-protobuf.mjs', 'prune-output.mjs'])
    execFileSync(process.execPath, [join(workspace, 'tools/nx-plugin', script), '.'], { cwd: folder.path });
  expect(
    list(folder.path)
      .filter((name) => /\.|page/.test(name))
      .sort(),
  ).toEqual(kept.sort());
});

it('tells builds apart by the installed libraries, but not by the system', async () => {
  await using folder = await temporaryFolder();
  cpSync(join(workspace, 'tools/nx-plugin'), join(folder.path, 'tools/nx-plugin'), { recursive: true });
  const digest = (version: string, system: string) => {
    const packages = { 'node_modules/zod': { version }, [`node_modules/@esbuild/${system}`]: { optional: true } };
    write(join(folder.path, 'node_modules/.package-lock.json'), JSON.stringify({ packages }));
    return execFileSync(process.execPath, ['tools/nx-plugin/installed-digest.mjs'], {
      cwd: folder.path,
      encoding: 'utf8',
    });
  };
  const first = digest('4.0.0', 'linux-x64');
  expect(digest('4.0.0', 'linux-arm64')).toBe(first);
  expect(digest('4.0.1', 'linux-x64')).not.toBe(first);
});

it("keeps the lock file in npm's order, so that `npm install` does not rewrite it", () => {
  const { packages } = JSON.parse(read('package-lock.json')) as { packages: object };
  expect(Object.keys(packages)).toEqual(Object.keys(packages).sort(new Intl.Collator('en').compare));
});

const read = (file: string) => readFileSync(join(workspace, file), 'utf8');

type Manifest = {
  name: string;
  dependencies?: object;
  devDependencies?: object;
  nx: { implicitDependencies?: string[] };
};

const projects = [...projectFolders(), ...readdirSync(join(workspace, 'tools')).map((name) => `tools/${name}`)]
  .filter((folder) => existsSync(join(workspace, folder, 'package.json')))
  .map((folder) => ({ folder, ...(JSON.parse(read(`${folder}/package.json`)) as Manifest) }));

function withDependencies(project: (typeof projects)[number]) {
  const found = new Set([project]);
  for (const { dependencies, devDependencies, nx } of found) {
    const names = [
      ...Object.keys({ ...dependencies, ...devDependencies }),
      ...(nx.implicitDependencies ?? []).map((name) => `@circlet/${name}`),
    ];
    projects.filter(({ name }) => names.includes(name)).forEach((each) => found.add(each));
  }
  return [...found];
}

/** Returns the workspace's files that a file names by a relative path, and the manifests of the packages that it imports. */
function namedBy(file: string) {
  const text = read(file).replaceAll(/^import type [^;]*;/gm, '');
  const paths = [...text.matchAll(/'(\.\.?\/[^'\n]*\w)'/g)].map(([, path = '']) => posix.join(file, '..', path));
  const imports = [...text.matchAll(/(?:from |import\()'(@circlet\/[\w-]+)([^']*)'/g)].map(([, name, path]) =>
    name === '@circlet/testing'
      ? `tools/testing${path}.ts`
      : `${projects.find((each) => each.name === name)?.folder}/package.json`,
  );
  return [...paths, ...imports].filter((path) => !/^\.\.|node_modules/.test(path) && existsSync(join(workspace, path)));
}

// The project `test` is left out, because the whole workspace is its input.
it("lets no project's tests read a file that Nx does not know as their input", () => {
  const unknown = projects
    .filter(({ folder }) => existsSync(join(workspace, folder, 'test')))
    .flatMap((project) => {
      const needed = withDependencies(project);
      const files = new Set(
        list(join(workspace, project.folder, 'test'))
          .filter((name) => /\.(?:ts|mjs)$/.test(name))
          .map((name) => `${project.folder}/test/${name}`),
      );
      const found: string[] = [];
      for (const file of files) {
        for (const path of namedBy(file)) {
          const owner = needed.find(({ folder }) => path.startsWith(`${folder}/`));
          // Long tests are never cached, and `nx affected` counts all files of a dependency.
          const isSeen = owner === project || file.includes('.long.') || !/\/test\/|README/.test(path);
          if (path.startsWith('tools/testing/')) files.add(path);
          else if (owner === undefined || !isSeen) found.push(`${project.name}: ${file} reads ${path}`);
        }
      }
      return found;
    });
  expect(unknown, 'Move a helper to tools/testing, or add the dependency to package.json.').toEqual([]);
});
