import { circletVitestConfig } from '../../../tools/testing/vitest-config.ts';

// One test uses `vi.mock`, which needs a process of its own.
export default circletVitestConfig('storage', { isolate: true });
