import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

export default circletVitestConfig('collective', { setupFiles: ['test/support/setup.ts'] });
