import { circletVitestConfig } from '../../vitest.config.base.ts';

// Eight ranks in one process block up to three pool threads each; libuv reads this when a test process starts.
process.env['UV_THREADPOOL_SIZE'] = '48';

// Test files share a process, so each starts TensorFlow with `testRuntime` and restores any global state that it changes.
export default circletVitestConfig('training', { isolate: false, setupFiles: ['../../vitest.skips.ts'] });
