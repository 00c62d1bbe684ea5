import { circletVitestConfig } from '../../vitest.config.base.ts';

// These tests leave no global state behind, so their files share a process, which saves its start-up for each file.
export default circletVitestConfig('data', { isolate: false, setupFiles: ['test/support/setup.ts'] });
