import { createRequire } from 'node:module';
import { join } from 'node:path';
import { defineConfig, type Plugin, type ViteUserConfig } from 'vitest/config';

/**
 * The settings every package's tests share. Tests run against sources (the `@circlet/source` condition), in forked
 * processes because native add-ons do not survive worker threads. `.ci/run` sets CIRCLET_TEST_RESULTS to collect counts.
 */
export function circletVitestConfig(name: string, overrides: ViteUserConfig['test'] = {}): ViteUserConfig {
  const results = process.env['CIRCLET_TEST_RESULTS'];
  return defineConfig({
    plugins: [required],
    resolve: { conditions: ['@circlet/source', 'node', 'import', 'default'] },
    ssr: { resolve: { conditions: ['@circlet/source', 'node', 'import', 'default'] } },
    test: {
      name,
      pool: 'forks',
      include: ['test/**/*.test.ts'],
      // For the slowest machine: nothing is measured by it, it only ends what hangs.
      testTimeout: 180_000,
      hookTimeout: 180_000,
      expect: { poll: { timeout: 120_000 } },
      // Reports have the message of a failure and no diff: `[ Array(1) ]` would be all that is known of it.
      chaiConfig: { truncateThreshold: 1_000 },
      ...(results === undefined
        ? {}
        : { reporters: ['default', 'json'], outputFile: { json: join(results, `${name}.json`) } }),
      ...overrides,
    },
  });
}

const REQUIRED = /^(?:sharp|@tensorflow\/tfjs(?:-core|-backend-cpu)?)$/;

/**
 * Large packages of CommonJS are required, not imported: Node searches the text of what is imported for the names of its exports, in every
 * test file anew, which takes five times as long as to run it. Here they are asked for once.
 */
const required: Plugin = {
  name: 'required',
  enforce: 'pre',
  resolveId: (id) => (REQUIRED.test(id) ? `\0required:${id}` : undefined),
  load(id) {
    const [, name] = /^\0required:(.*)$/.exec(id) ?? [];
    if (name === undefined) return undefined;
    const here = createRequire(import.meta.url);
    const names = Object.keys(here(name) as object).filter((key) => key !== 'default');
    // By its file: in the processes of tests the condition `import` holds for `require` too.
    return `import { createRequire } from 'node:module';
      const exported = createRequire(${JSON.stringify(import.meta.url)})(${JSON.stringify(here.resolve(name))});
      export default exported;
      export const { ${names.join(', ')} } = exported;`;
  },
};
