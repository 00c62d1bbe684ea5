import { circletVitestConfig } from '../../vitest.config.base.ts';

// The quick tests share a process. One test uses `vi.mock`, so it is a long test, which gets a process of its own.
export default circletVitestConfig('recipe', {
  isolate: false,
  // `vi.mock` reaches only the modules that Vitest compiles.
  server: { deps: { inline: [/\/packages\/(?:(?:cluster|recognition|runtime)\/)?[^/]+\/dist\//] } },
});
