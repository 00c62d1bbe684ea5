import { expect, it } from 'vitest';
import { runSuite } from './tfjs-suite/run.ts';

// The whole suite is a long test. This one notices when a change keeps it from starting.
it("bundles tfjs's own tests with our backend, and passes those of tf.relu", async () => {
  const { executed, failures } = await runSuite('^relu ');
  expect(executed).toBeGreaterThan(0);
  expect(failures).toEqual([]);
});
