import { circletVitestConfig } from '../../../tools/testing/vitest-config.ts';

// Several ranks in one process block up to three pool threads each; libuv reads this when a test process starts.
process.env['UV_THREADPOOL_SIZE'] = '16';

export default circletVitestConfig('tensorflow');
