import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { projectFolders } from '../../nx-plugin/workspace.mjs';
import type { CreateNodesV2 } from '@nx/devkit';
import ts from 'typescript';
import { exportsOf } from './exports.ts';
import { API_TSCONFIG, ROOT } from './markdown.ts';

export const NAMES_FILE: string = join(ROOT, 'tools/reference/public-names.txt');

/** Users import the modules that have a page in the API reference, and all of the package `circlet`. */
const API_FILES = (ts.readConfigFile(API_TSCONFIG, ts.sys.readFile).config as { files: string[] }).files.map((file) =>
  join(API_TSCONFIG, '..', file),
);
const DEVELOPMENT_TARGET = /^(?:build|generate|lint|pictures|snapshot|test|tfjs-suite|typecheck)/;

interface Manifest {
  readonly name: string;
  readonly exports?: Record<string, string | { readonly '@circlet/source'?: string }>;
  readonly nx: { readonly name: string; readonly targets?: object };
}

interface JsonSchema {
  readonly properties?: Record<string, JsonSchema>;
  readonly items?: JsonSchema;
  readonly anyOf?: JsonSchema[];
  readonly oneOf?: JsonSchema[];
  readonly allOf?: JsonSchema[];
}

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const manifestsIn = (top: string): string[] =>
  projectFolders()
    .filter((folder) => folder.startsWith(top))
    .map((folder) => `${folder}/package.json`);

export function listedNames(): string[] {
  return readFileSync(NAMES_FILE, 'utf8').split(/\r?\n/).filter(Boolean);
}

/**
 * Lists what the workspace offers to programs, such as `flag launch --steps`. Flags, metrics and recipe keys come from the
 * generated reference, which other tests hold to the code.
 */
export async function offeredNames(): Promise<string[]> {
  const recipeKeys = keysOf(JSON.parse(read('packages/recipe/recipe.schema.json')) as JsonSchema, 'recipe ');
  return [...new Set([...exported(), ...(await targets()), ...flags(), ...metrics(), ...recipeKeys, ...presets()])];
}

function exported(): string[] {
  const entryPoints = new Map<string, string>();
  for (const file of manifestsIn('packages')) {
    const { name, exports = {} } = JSON.parse(read(file)) as Manifest;
    for (const [path, conditions] of Object.entries(exports)) {
      const source = typeof conditions === 'string' ? undefined : conditions['@circlet/source'];
      if (source !== undefined) entryPoints.set(name + path.slice(1), join(ROOT, file, '..', source));
    }
  }
  return [...entryPoints]
    .filter(([specifier, file]) => API_FILES.includes(file) || specifier.startsWith('circlet/'))
    .flatMap(([specifier, file]) =>
      exportsOf(file, entryPoints).map(({ name, isType }) => `${isType ? 'type' : 'export'} ${specifier} ${name}`),
    );
}

/** Asks the workspace's Nx plugin directly, because Nx takes seconds to compute its project graph. */
async function targets(): Promise<string[]> {
  const plugin = createRequire(import.meta.url)('../../nx-plugin/index.js') as { createNodesV2: CreateNodesV2 };
  const files = [...manifestsIn('apps'), ...manifestsIn('packages')];
  const nodes = new Map(
    await plugin.createNodesV2[1](files, undefined, { workspaceRoot: ROOT, nxJsonConfiguration: {} }),
  );
  return files.flatMap((file) => {
    const { nx } = JSON.parse(read(file)) as Manifest;
    const [inferred] = Object.values(nodes.get(file)?.projects ?? {});
    return Object.keys({ ...inferred?.targets, ...nx.targets })
      .filter((target) => !DEVELOPMENT_TARGET.test(target))
      .map((target) => `target ${nx.name}:${target}`);
  });
}

function flags(): string[] {
  return read('docs/reference/commands.md')
    .split(/^## /m)
    .flatMap((section) =>
      [...section.matchAll(/^\| `(--[\w-]+)/gm)].map(([, flag]) => `flag ${/^\S+/.exec(section)?.[0]} ${flag}`),
    );
}

function metrics(): string[] {
  const rows = read('docs/reference/metrics.md').matchAll(/^\| `(circlet_\w+)` \|[^|]*\|([^|]*)\|/gm);
  return [...rows].flatMap(([, metric, labels = '']) => [
    `metric ${metric}`,
    ...(labels.match(/\w+/g) ?? []).map((label) => `label ${metric} ${label}`),
  ]);
}

function keysOf({ properties = {}, items, anyOf = [], oneOf = [], allOf = [] }: JsonSchema, prefix: string): string[] {
  return [
    ...Object.entries(properties).flatMap(([key, value]) => [prefix + key, ...keysOf(value, `${prefix}${key}.`)]),
    ...[items ?? [], anyOf, oneOf, allOf].flat().flatMap((part) => keysOf(part, prefix)),
  ];
}

function presets(): string[] {
  return readdirSync(join(ROOT, 'packages/recipe/recipes'), { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.yaml'))
    .map((file) => `preset ${file.replace(/\.yaml$/, '').replaceAll('\\', '/')}`);
}
