import { circletVitestConfig } from '../../../vitest.config.base.ts';

// One test uses `vi.mock`, which needs a process of its own.
export default circletVitestConfig('storage');
