import { circletVitestConfig, SOURCE_CONDITIONS } from '../../../tools/testing/vitest-config.ts';

export default {
  ...circletVitestConfig('index'),
  // With the shared condition `import`, pg's own `require` would get an ES module that it cannot use.
  ssr: { resolve: { conditions: [...SOURCE_CONDITIONS, 'node', 'default'] } },
};
