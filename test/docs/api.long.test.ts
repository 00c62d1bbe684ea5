import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import ts from 'typescript';
import { afterAll, describe, expect, it } from 'vitest';
import { projectFolders } from '../../tools/nx-plugin/workspace.mjs';
import { writeApi } from '../../tools/reference/src/api.ts';
import { API_TSCONFIG, REFERENCE_FOLDER, ROOT } from '../../tools/reference/src/markdown.ts';

/** The folder is inside the workspace, so that the examples can import its packages. */
const scratch = mkdtempSync(join(import.meta.dirname, '.api-'));
afterAll(() => rmSync(scratch, { recursive: true }));

it('docs/reference/api is up to date', async () => {
  const pagesIn = (folder: string): Record<string, string> =>
    Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')]));
  await writeApi(join(scratch, 'api'));
  const stored = pagesIn(join(REFERENCE_FOLDER, 'api'));
  expect(stored, 'docs/reference/api is stale. Run: npm run reference -- --api').toEqual(pagesIn(join(scratch, 'api')));
});

/** The examples of these packages need no files, servers or processes, so they are run as well as type-checked. */
const SELF_CONTAINED = /^(loss|recognition\/evaluation|recipe|training|backbone\/(?!.*from-layers-model))/;

function examplesIn(file: string): string[] {
  const blocks = readFileSync(join(ROOT, 'packages', file), 'utf8').matchAll(/@example\n(.*?)\n *\*(?:\/| @)/gs);
  return [...blocks].map(([, block = '']) => block.replace(/^ *\* ?/gm, ''));
}

/**
 * Turns an example into a module. It gets the names that it uses from its package or from `circlet`, and the inputs that its package's
 * `@module` comment defines. A line `expression; // => value` becomes an assertion.
 */
async function moduleOf(name: string, example: string): Promise<string> {
  const index = `${name}/src/index.ts`;
  const [inputs = ''] = name === 'circlet' ? [] : examplesIn(index);
  let code = inputs === example ? example : `${inputs}\n${example}`;
  for (const path of [index, 'circlet/src/index.ts'].map((file) => join(ROOT, 'packages', file))) {
    const missing = Object.keys((await import(path)) as object).filter(
      (key) =>
        new RegExp(`\\b${key}[.(]`).test(code) &&
        !new RegExp(`import .*\\b${key}\\b.* from|(const|using) ${key} =`).test(code),
    );
    code = `import { ${missing.join(', ')} } from '../../../${path.slice(ROOT.length + 1)}';\n${code}`;
  }
  return `import { expect } from 'vitest';\n${code.replace(/^(.*); \/\/ => (.*)$/gm, 'expect($1).toEqual($2);')}`;
}

describe('the examples in docstrings', async () => {
  const examples: { source: string; path: string }[] = [];
  for (const name of projectFolders().flatMap((folder) => /^packages\/(.*)/.exec(folder)?.[1] ?? [])) {
    const files = readdirSync(join(ROOT, 'packages', name, 'src'), { recursive: true, encoding: 'utf8' });
    for (const source of files.filter((file) => file.endsWith('.ts')).map((file) => `${name}/src/${file}`)) {
      for (const example of examplesIn(source)) {
        const path = join(scratch, `${basename(name)}-${basename(source, '.ts')}-${examples.length}.ts`);
        writeFileSync(path, await moduleOf(name, example));
        examples.push({ source, path });
      }
    }
  }

  it('pass the type check', () => {
    const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic: () => expect.unreachable() };
    const relaxed = { noUnusedLocals: false, noImplicitAny: false, isolatedDeclarations: false };
    const { options = {} } = ts.getParsedCommandLineOfConfigFile(API_TSCONFIG, relaxed, host) ?? {};
    const paths = examples.map(({ path }) => path);
    const program = ts.createProgram(paths, { ...options, noUncheckedIndexedAccess: false });
    const problems = paths.flatMap((path) => {
      const file = program.getSourceFile(path);
      return [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)].map(
        ({ messageText }) => `${basename(path)}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`,
      );
    });
    expect(paths.length).toBeGreaterThan(80);
    expect(problems).toEqual([]);
  });

  it.each(examples.filter(({ source }) => SELF_CONTAINED.test(source)))('run: $source', async ({ path }) => {
    await expect(import(path)).resolves.toBeDefined();
  });
});
