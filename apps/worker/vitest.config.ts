import { circletVitestConfig } from '../../vitest.config.base.ts';

// Three ranks in one process block up to three pool threads each; libuv reads this when a test process starts.
process.env['UV_THREADPOOL_SIZE'] = '32';

// Test files share a process, because importing the modules anew for each file costs more than the tests do.
// A file must therefore restore whatever global state it changes, and must not use `vi.mock`.
// It starts TensorFlow with `testRuntime` of test/support/runtime.ts.
export default circletVitestConfig('worker', { isolate: false, setupFiles: ['../../vitest.skips.ts'] });
