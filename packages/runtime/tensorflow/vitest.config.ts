import { circletVitestConfig } from '../../../vitest.config.base.ts';

// Several ranks in one process block up to three pool threads each; libuv reads this when a test process starts.
process.env['UV_THREADPOOL_SIZE'] = '16';

// Test files share a process, so each starts TensorFlow with `testRuntime` and restores any global state that it changes.
export default circletVitestConfig('tensorflow', { isolate: false });
