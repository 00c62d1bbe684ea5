import { circletVitestConfig } from '../../vitest.config.base.ts';

// Test files share a process, because importing the modules anew for each file costs more than the tests do.
// A file must therefore restore whatever global state it changes, and must not use `vi.mock`.
export default circletVitestConfig('coordinator', { isolate: false, setupFiles: ['../../vitest.skips.ts'] });
