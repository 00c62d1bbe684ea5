import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

export default circletVitestConfig('loss', { setupFiles: ['test/support/setup.ts'] });
