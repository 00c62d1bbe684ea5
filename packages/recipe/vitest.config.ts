import { circletVitestConfig } from '../../tools/testing/vitest-config.ts';

// The quick tests share a process. One test uses `vi.mock`, so it is a long test, which gets a process of its own.
export default circletVitestConfig('recipe', {
  // `vi.mock` reaches only the modules that Vitest compiles.
  server: { deps: { inline: [/\/packages\/(?:(?:cluster|recognition|runtime)\/)?[^/]+\/dist\//] } },
});
