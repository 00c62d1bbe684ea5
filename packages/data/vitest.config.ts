import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

export default circletVitestConfig('data', { setupFiles: ['test/support/setup.ts'] });
