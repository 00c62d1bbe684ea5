import { circletVitestConfig } from '../../vitest.config.base.ts';

// One test uses `vi.mock`, which needs a process of its own, and reaches only the modules that Vitest compiles.
export default circletVitestConfig('recipe', {
  server: { deps: { inline: [/\/packages\/(?:(?:cluster|recognition|runtime)\/)?[^/]+\/dist\//] } },
});
