import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

export default circletVitestConfig('data');
