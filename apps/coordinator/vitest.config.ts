import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

export default circletVitestConfig('coordinator', { setupFiles: ['../../tools/testing/skips.ts'] });
