import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { processesWith } from '../../src/chaos/processes.ts';
import { writeTinyRecipe } from '../../src/chaos/tiny-recipe.ts';
import { compareVariants, runVariant, type VariantRun } from '../../src/internal.ts';

it('trains each variant in a real run, tells apart those that disagree or fail, and leaves nothing behind', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'variants-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const runs = join(folder, 'läufe');
  const launchFlags = [`--recipe=${writeTinyRecipe(folder, 2, 2)}`, '--device=cpu', '--heartbeat-timeout=120'];
  const { signal } = new AbortController();
  const settings = { launchFlags, runs, gpu: null, timeoutSeconds: 240, signal, onWarning: () => undefined };
  const results: VariantRun[] = [];
  for (const flags of [['--workers=2'], ['--precision=fp8'], ['--workers=1', '--seed=2'], ['--workers=1']]) {
    results.push(await runVariant(flags, settings));
  }
  const { variants, reference } = compareVariants(results);
  expect(reference).toEqual(['--workers=1']);
  expect(variants.map(({ problem }) => problem)).toEqual([
    null,
    expect.stringContaining('fp8'),
    expect.stringContaining('wrong'),
    null,
  ]);
  // The recipe is deterministic for any number of workers, and its two epochs have six steps each.
  expect(variants[0]?.steps).toHaveLength(12);
  expect(variants[0]?.difference).toEqual({ loss: 0, gradientNorm: 0 });
  expect(variants[0]?.division?.allReduce).toBeGreaterThan(0);

  expect(readdirSync(runs)).toEqual([]);
  expect(processesWith(folder)).toEqual([]);
}, 900_000);
