import { findChromium, openBrowser } from '@circlet/testing/browser';
import { expect, it } from 'vitest';
import { connectionIs, openDashboard, shownStep } from '../support/page.ts';
import { temporaryPlace } from '../support/place.ts';
import { circlet, kill, type LiveProcess, untilAllGone } from '../support/program.ts';
import { ENDLESS } from '../support/recipe.ts';
import { JSON_LOG, launch, originOf, stop, workersOf } from '../support/runs.ts';

const chromium = findChromium();

it.skipIf(chromium === null)('the dashboard shows a killed worker, the recovery, a failover and the end', async () => {
  using place = temporaryPlace();
  await using browser = await openBrowser(chromium as string);
  const recipe = place.recipe({ steps: ENDLESS, more: 'validation: { everySteps: 20 }' });
  await using program = launch(place, ['--workers=2', '--min-dwell=0', `--recipe=${recipe}`, '--run-dir=run']);
  const { page, complaints } = await openDashboard(browser, await originOf(program));
  await page.locator('#circle .square:visible').waitFor();
  await page.locator('#timeline li', { hasText: /^rank 1/i }).waitFor({ state: 'attached' });
  await page.locator('#gallery .tile').first().waitFor();
  await page.locator('#events', { hasText: /checkpoint/i }).waitFor();

  const [, second] = workersOf(program) as [LiveProcess, LiveProcess];
  const row = page.locator('tr[data-state=lost]', { hasText: String(second.pid) });
  const killedMs = performance.now();
  kill(second.pid);
  await row.waitFor();
  console.info(`a killed worker is on the page after ${(performance.now() - killedMs).toFixed(0)} ms`);
  const { generation } = await program.logged({ event: 'generation committed', workers: 2 });
  const healed = page.locator('#events', { hasText: new RegExp(`generation ${String(generation)}`, 'i') });
  await healed.waitFor();

  // The page stays open, and finds the next coordinator by itself.
  const recall = page.locator('[data-curve=recall] .plot');
  const firstRecall = async (): Promise<string | undefined> =>
    /first (\S+),/.exec((await recall.getAttribute('aria-label')) ?? '')?.[1];
  const [numSteps, first] = [await shownStep(page), await firstRecall()];
  expect(first).toMatch(/^[01]\.\d+$/);
  kill(program.pid);
  await connectionIs(page, 'lost');
  await using successor = circlet(['take-over', 'run', JSON_LOG], { cwd: place.path });
  await connectionIs(page, 'live');
  await expect.poll(() => shownStep(page)).toBeGreaterThan(numSteps);
  await healed.waitFor();
  expect(await firstRecall()).toBe(first);

  const steps = await stop(successor);
  await page.locator('.pill', { hasText: /stop/i }).waitFor();
  await connectionIs(page, 'over');
  await expect.poll(() => shownStep(page)).toBe(steps);
  expect(complaints).toEqual([]);
  await untilAllGone(program);
  await untilAllGone(successor);
});
