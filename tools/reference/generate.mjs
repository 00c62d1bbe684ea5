// Writes docs/reference from the TypeScript sources, without a build: `npm run reference`. Add `-- --api` for the API pages.
import './typescript-hooks.mjs';

await import('./src/main.ts');
