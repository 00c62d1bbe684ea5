import { circletVitestConfig } from '../../vitest.config.base.ts';

// Test files share a process, so a file must restore whatever global state it changes, and must not use `vi.mock`.
export default circletVitestConfig('loss', { isolate: false, setupFiles: ['test/support/setup.ts'] });
