import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { configDefaults, defineConfig, type Plugin, type ViteUserConfig } from 'vitest/config';

// Tests compare temporary paths with resolved ones, and on macOS the temporary folder is behind a link.
process.env['TMPDIR'] = realpathSync(tmpdir());
// The terminals of the tests can move their cursor, wherever the tests are started.
process.env['TERM'] = 'xterm';
delete process.env['JPY_PARENT_PID'];

/**
 * A test imports other projects as sources, so that Vitest alone needs no build. Nx's test targets have just built those projects,
 * so there Node loads the builds, which saves compiling the same sources again for each project.
 */
export const SOURCE_CONDITIONS = process.env['NX_TASK_TARGET_TARGET']?.startsWith('test') ? [] : ['@circlet/source'];
const BUILT_FILE = /\/(?:packages|apps|tools)\/(?:(?:cluster|recognition|runtime)\/)?[^/]+\/dist\//;

/** These quick tests use a POSIX shell, signals, file modes or symbolic links, so Windows leaves them out. */
const POSIX_TESTS = [
  'apps/coordinator/test/{crash-record,effective-recipe,exit-codes,run-directory,token-file,worker-processes}',
  'apps/coordinator/test/{failover/state-file,job-wiring,launchers/killed-programs,launchers/rendezvous,report/report}',
  'apps/worker/test/{join-keys,gpu-facts}',
  'packages/runtime/checkpoint/test/{interrupted-write,shared-disk}',
  'packages/data/test/{folder,hostile,own-data/files,skipped-reads}',
  'packages/training/test/loader/{content-hash,kept-results}',
  'packages/cluster/diagnostics/test/chaos/host',
  'packages/cluster/security/test/page-access',
  'packages/runtime/tensorflow/test/{device,hardware}',
  'packages/runtime/tensorflow/test/install/{pip,unpack}',
  'test/storage/without-sdk',
].map((files) => `${files}.test.ts`);

/**
 * Returns the Vitest settings that all projects share. Tests run in forked processes,
 * because native add-ons do not survive worker threads. `.ci/run` sets CIRCLET_TEST_RESULTS to collect counts.
 *
 * Files named `*.long.test.ts` run only when a filter on the command line contains `.long.`, and then two at a time, each in a new process:
 * `vitest run test/chaos.long.test.ts` runs one of them, and `vitest run .long.test.ts` (the Nx target `test-long`) runs all.
 */
export function circletVitestConfig(name: string, overrides: ViteUserConfig['test'] = {}): ViteUserConfig {
  const results = process.env['CIRCLET_TEST_RESULTS'];
  const isLong = process.argv.slice(2).some((argument) => argument.includes('.long.'));
  const report = `${name}${isLong ? '-long' : ''}.json`;
  // `.ci/run` names the files whose turn it is not, relative to the workspace.
  const waiting = process.env['CIRCLET_TEST_EXCLUDE']?.match(/\S+/g) ?? [];
  const excluded = [...waiting, ...(process.platform === 'win32' ? POSIX_TESTS : [])].map((file) =>
    relative('.', fileURLToPath(new URL(`../../${file}`, import.meta.url))).replaceAll('\\', '/'),
  );
  // Nx sets FORCE_COLOR. Beside a user's NO_COLOR, every child process of a test would print a warning about it.
  if (process.env['NO_COLOR'] !== undefined) delete process.env['FORCE_COLOR'];
  return defineConfig({
    plugins: [required, seededFastCheck(propertySeed())],
    resolve: { conditions: [...SOURCE_CONDITIONS, 'node', 'import', 'default'] },
    ssr: { resolve: { conditions: [...SOURCE_CONDITIONS, 'node', 'import', 'default'] } },
    test: {
      name,
      pool: 'forks',
      // Test files share a process, because importing the modules anew for each file costs more than the tests do. A file must
      // therefore restore whatever global state it changes, start TensorFlow with `testRuntime`, and not use `vi.mock`.
      isolate: false,
      // Vitest would forget a spy's calls at the start of each test, also those that a hook or a concurrent test has caused.
      clearMocks: false,
      server: { deps: { external: [BUILT_FILE] } },
      globalSetup: [fileURLToPath(new URL('../nx-plugin/generate-protobuf.mjs', import.meta.url))],
      include: ['test/**/*.test.ts'],
      exclude: [...configDefaults.exclude, ...excluded, ...(isLong ? [] : ['**/*.long.test.ts'])],
      passWithNoTests: excluded.length > 0,
      // For the slowest machine: nothing is measured by it, it only ends what hangs.
      testTimeout: isLong ? 600_000 : 180_000,
      hookTimeout: isLong ? 600_000 : 180_000,
      expect: { poll: { timeout: 120_000 } },
      // Reports have the message of a failure and no diff: `[ Array(1) ]` would be all that is known of it.
      chaiConfig: { truncateThreshold: 1_000 },
      ...(results === undefined ? {} : { reporters: ['default', 'json'], outputFile: { json: join(results, report) } }),
      ...overrides,
      ...(isLong ? { isolate: true, maxWorkers: 2 } : {}),
    },
  });
}

const DEFAULT_SEED = 20_200_225;

/** Returns the seed of all property tests: the value of CIRCLET_TEST_SEED, or a fixed default. */
function propertySeed(): number {
  const text = process.env['CIRCLET_TEST_SEED'] ?? '';
  if (text === '') return DEFAULT_SEED;
  if (!/^-?\d{1,15}$/.test(text)) throw new Error(`CIRCLET_TEST_SEED must be an integer, but it is "${text}".`);
  return Number(text);
}

/** Seeds fast-check when a test imports it. A setup file would load the library in every test file, needed or not. */
function seededFastCheck(seed: number): Plugin {
  const seeded = '\0seeded:fast-check';
  return {
    name: 'seeded-fast-check',
    enforce: 'pre',
    resolveId: (id) => (id === 'fast-check' ? seeded : undefined),
    load(id) {
      if (id !== seeded) return undefined;
      const file = JSON.stringify(import.meta.resolve('fast-check'));
      return `import { configureGlobal } from ${file};
        configureGlobal({ seed: ${seed} });
        export * from ${file};`;
    },
  };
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
