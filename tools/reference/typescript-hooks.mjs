// After this module, a program can import the workspace's TypeScript sources.
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { transformSync } from 'esbuild';

registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier, { ...context, conditions: ['@circlet/source', ...context.conditions] }),
  load(url, context, next) {
    if (!url.endsWith('.ts')) return next(url, context);
    const { code } = transformSync(readFileSync(new URL(url), 'utf8'), { loader: 'ts', sourcefile: url });
    return { format: 'module', source: code, shortCircuit: true };
  },
});
