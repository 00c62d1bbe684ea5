// The plugins take seconds to load, and these rules need none. A long test tries each rule with the whole configuration.
import { Linter } from 'eslint';
import { expect, it, vi } from 'vitest';

vi.mock('@nx/eslint-plugin', () => ({ default: {} }));
vi.mock('typescript-eslint', () => ({
  default: { config: (...entries: unknown[]) => entries.flat(), configs: new Proxy({}, { get: () => [] }) },
}));
vi.mock('../../tools/nx-plugin/generate-protobuf.mjs', () => ({ default: vi.fn() }));
vi.mock('../../tools/eslint/import-rules.mjs', () => ({ folderOrder: {}, noCycle: {} }));

it.each([
  ['packages/data/src/a.ts', 2],
  ['packages/runtime/checkpoint/src/a.ts', 2],
  ['apps/coordinator/src/a.ts', 2],
  ['apps/worker/src/a.ts', 1],
])('refuses in %s what breaks in another realm or under node --watch', async (file, numRefused) => {
  const { href } = new URL('../../eslint.config.js', import.meta.url);
  const { default: entries } = (await import(href)) as { default: Linter.Config[] };
  const config = entries.flatMap(({ files = ['**/*.ts'], ignores = [], rules }) => {
    const rule = rules?.['no-restricted-syntax'];
    return rule === undefined ? [] : [{ files, ignores, rules: { 'no-restricted-syntax': rule } }];
  });
  const messages = new Linter().verify('x instanceof Float32Array; new Worker(entry);', config, file);
  expect(messages).toMatchObject(Array(numRefused).fill({ ruleId: 'no-restricted-syntax' }));
});

it.each([
  ['const begin = Date.now();', 1],
  ['report({ nowMs: Date.now });', 1],
  ['new Date().getTime(); +new Date(); Number(new Date());', 3],
  ['timestampMs() - begin; timestampMs() > deadline;', 2],
  ['performance.now() - begin; new Date().toISOString(); timestampMs() / 1000;', 0],
])('keeps the wall clock out of durations: %s', async (code, numRefused) => {
  const { href } = new URL('../../eslint.config.js', import.meta.url);
  const { default: entries } = (await import(href)) as { default: Linter.Config[] };
  const config = entries.flatMap(({ files = ['**/*.ts'], ignores = [], rules, plugins }): Linter.Config[] => {
    const rule = rules?.['circlet/monotonic-clock'];
    if (plugins?.['circlet'] !== undefined) return [{ plugins }];
    return rule === undefined ? [] : [{ files, ignores, rules: { 'circlet/monotonic-clock': rule } }];
  });
  for (const file of ['apps/coordinator/src/a.ts', 'packages/data/src/a.ts', 'packages/cluster/storage/src/a.ts'])
    expect(new Linter().verify(code, config, file)).toMatchObject(Array(numRefused).fill({ messageId: 'wallClock' }));
});
