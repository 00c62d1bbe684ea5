import { circletVitestConfig } from '../../../tools/testing/vitest-config.ts';

export default circletVitestConfig('inference', { setupFiles: ['../../../tools/testing/skips.ts'] });
