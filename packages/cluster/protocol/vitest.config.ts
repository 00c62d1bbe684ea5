import { circletVitestConfig } from '../../../tools/testing/vitest-config.ts';

// Two tests use `vi.mock`, which needs a process of its own.
export default circletVitestConfig('protocol', { isolate: true });
