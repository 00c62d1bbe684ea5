import { circletVitestConfig, SOURCE_CONDITIONS } from '../../../vitest.config.base.ts';

// Test files share a process, so a file must restore whatever global state it changes, and must not use `vi.mock`.
export default {
  ...circletVitestConfig('index', { isolate: false, setupFiles: ['../../../vitest.skips.ts'] }),
  // With the shared condition `import`, pg's own `require` would get an ES module that it cannot use.
  ssr: { resolve: { conditions: [...SOURCE_CONDITIONS, 'node', 'default'] } },
};
