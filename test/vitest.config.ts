import { circletVitestConfig } from '../tools/testing/vitest-config.ts';

// Three ranks in one process block up to three pool threads each. A worker's program needs more, and still restarts itself.
process.env['UV_THREADPOOL_SIZE'] = '12';

export default circletVitestConfig('test', {
  include: ['*/**/*.test.ts'],
  // Longer than the deadline of any one wait, so that the wait fails first and says what it saw.
  testTimeout: 900_000,
  hookTimeout: 900_000,
  // A test here is several programs, each with threads for every core, that wait for one another for half of their time: two files
  // at a time, and within a file at most two tests, where it says so.
  maxWorkers: 2,
  maxConcurrency: 2,
});
