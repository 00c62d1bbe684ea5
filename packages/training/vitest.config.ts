import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

// Eight ranks in one process block up to three pool threads each; libuv reads this when a test process starts.
process.env['UV_THREADPOOL_SIZE'] = '48';

export default circletVitestConfig('training');
