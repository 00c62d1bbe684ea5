import { circletVitestConfig } from '../testing/vitest-config.ts';

export default circletVitestConfig('campaign');
