import { circletVitestConfig } from '../testing/vitest-config.ts';

// This file is not named vitest.config.ts, because Nx would then make these tests part of the target `test`.

// Several ranks in one process block up to three pool threads each; libuv reads this when a test process starts.
process.env['UV_THREADPOOL_SIZE'] = '16';

export default circletVitestConfig('null-gpu', {
  isolate: true,
  globalSetup: ['test/support/global-setup.ts'],
  // Two workers take minutes to compile IResNet100 on a busy machine.
  testTimeout: 900_000,
  maxWorkers: 2,
});
