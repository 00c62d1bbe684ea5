import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { projectFolders } from '../../tools/nx-plugin/workspace.mjs';
import { workspace } from '../e2e/support/program.ts';

type Manifest = Partial<Record<'dependencies' | 'optionalDependencies' | 'devDependencies', Record<string, string>>>;

const manifestOf = (folder: string) =>
  JSON.parse(readFileSync(join(workspace, folder, 'package.json'), 'utf8')) as Manifest;
const shipped = projectFolders().map(manifestOf);

// An install from a git URL reads the root's package.json before any script can run, so the list cannot be generated.
it.each(['dependencies', 'optionalDependencies'] as const)('the root lists the %s of all packages', (kind) => {
  const emoji = Object.entries(manifestOf('packages/data').devDependencies ?? {}).filter(([name]) =>
    name.startsWith('@iconify'),
  );
  const needed = [
    ...shipped.flatMap((manifest) => Object.entries(manifest[kind] ?? {})),
    ...(kind === 'dependencies' ? emoji : []),
  ];
  // The worker's bundle contains tfjs-node-gpu's kernels, and its install script must never run.
  const outside = needed.filter(([name]) => !name.startsWith('@circlet/') && name !== '@tensorflow/tfjs-node-gpu');
  expect(manifestOf('.')[kind] ?? {}).toEqual(Object.fromEntries(outside));
});

// Each released package has its own version. A range that stopped matching would send npm to the registry.
it("packages accept any version of the workspace's other packages", () => {
  const ranges = shipped.flatMap(({ dependencies, devDependencies }) =>
    Object.entries({ ...dependencies, ...devDependencies }),
  );
  expect(ranges.filter(([name, range]) => name.startsWith('@circlet/') && range !== '*')).toEqual([]);
});
