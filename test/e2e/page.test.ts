import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findChromium, openBrowser } from '../../apps/coordinator/test/support/browser.ts';
import { temporaryPlace } from './support/place.ts';
import { circlet, kill, type LiveProcess, untilAllGone } from './support/program.ts';
import { workersOf } from './support/runs.ts';

// The live page of a real run. What does not need one is tested in apps/coordinator/test/live.

const chromium = findChromium();

async function opened(browser: Browser, origin: string): Promise<{ page: Page; complaints: string[] }> {
  const page = await browser.newPage();
  // For the slowest machine: it only ends what hangs.
  page.setDefaultTimeout(120_000);
  const complaints: string[] = [];
  page.on('pageerror', ({ message }) => complaints.push(message));
  await page.goto(`${origin}/`);
  return { page, complaints };
}

/** A number as the page has it, with thin spaces between thousands. */
async function shown(page: Page, selector: string, pattern = /^(.+)$/): Promise<number> {
  const text = (await page.locator(selector).first().textContent()) ?? '';
  return Number(pattern.exec(text)?.[1]?.replaceAll(/\s/g, '') ?? NaN);
}

const STEP = /step (.+?) of/;

/** What `/metrics` says last: after its end a run has no metrics any more, and the page stays as it was. */
async function lastMetrics(origin: string): Promise<(name: string) => number> {
  let text = '';
  // More often than that it would be refused.
  for (let next: string | null = ''; next !== null; await sleep(100)) {
    text = next === '' ? text : next;
    next = await fetch(`${origin}/metrics`)
      .then((response) => (response.ok ? response.text() : ''))
      .catch(() => null);
  }
  const valuesOf = (name: string): number[] =>
    [...text.matchAll(new RegExp(`^${name}(?:{[^}]*})? (\\S+)$`, 'gm'))].map(([, value]) => Number(value));
  return (name) => valuesOf(name).reduce((sum, value) => sum + value, 0);
}

describe.skipIf(chromium === null)('the live page of a run', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser(chromium as string);
  });
  afterAll(async () => {
    await browser?.close();
  });

  it('shows at its end what its metrics said last', async () => {
    using place = temporaryPlace();
    // Of one step: after more of them the page shows a mean of the last ones' speed, of which the metrics have the sum alone.
    const args = ['launch', '--workers=1', '--threads=1', `--recipe=${place.recipe({ steps: 1 })}`, '--run-dir=run'];
    await using program = circlet(args, { cwd: place.path });
    const [, origin = ''] = await program.printed(/live page at (\S+)\//);
    const metrics = lastMetrics(origin);
    const { page } = await opened(browser, origin);
    await page.locator('#link', { hasText: 'the run has ended' }).waitFor();
    const metric = await metrics;
    const speed = metric('circlet_images_total') / metric('circlet_step_duration_seconds_sum');
    expect(await shown(page, '.along', STEP)).toBe(metric('circlet_step'));
    for (const [figure, value] of [
      ['loss', metric('circlet_loss')],
      ['learning-rate', metric('circlet_learning_rate')],
      ['images-a-second', speed],
    ] as const) {
      // Three digits are shown.
      expect((await shown(page, `#figure-${figure}`)) / value, figure).toBeCloseTo(1, 2);
    }
    expect((await program.ended).code).toBe(0);
  });

  it('is live, shows that a worker was killed, that it healed, that another coordinator took over, and how it ended', async () => {
    using place = temporaryPlace();
    const recipe = place.recipe({ steps: 100_000, more: 'validation: { everySteps: 20 }' });
    const args = ['launch', '--workers=2', '--threads=1', '--min-dwell=0', `--recipe=${recipe}`, '--run-dir=run'];
    await using program = circlet(args, { cwd: place.path });
    const [, origin = ''] = await program.printed(/live page at (\S+)\//);
    const { page, complaints } = await opened(browser, origin);
    await page.locator('#circle .square:visible').waitFor();
    await page.locator('#timeline', { hasText: 'all workers on one clock' }).waitFor();
    await page.locator('#gallery', { hasText: 'nearest neighbour is right' }).waitFor();
    await page.locator('#events', { hasText: 'Checkpoint saved' }).waitFor();

    const [, second] = workersOf(program) as [LiveProcess, LiveProcess];
    const row = page.locator('tr[data-state=lost]', { hasText: String(second.pid) });
    const killedMs = performance.now();
    kill(second.pid);
    await row.waitFor();
    console.info(`a killed worker is on the page after ${(performance.now() - killedMs).toFixed(0)} ms`);
    const healed = page.locator('#events', { hasText: 'Healed: training goes on as generation' });
    await healed.waitFor();

    // The page stays open, and finds the next coordinator by itself.
    const recall = page.locator('[data-curve=recall] .plot');
    const firstRecall = async (): Promise<string | undefined> =>
      /first (\S+),/.exec((await recall.getAttribute('aria-label')) ?? '')?.[1];
    const [numSteps, first] = [await shown(page, '.along', STEP), await firstRecall()];
    expect(first).toMatch(/^[01]\.\d+$/);
    kill(program.pid);
    await page.locator('#link', { hasText: 'connection lost' }).waitFor();
    await using successor = circlet(['take-over', 'run'], { cwd: place.path });
    await page.locator('#link', { hasText: /^live$/ }).waitFor();
    await expect.poll(() => shown(page, '.along', STEP)).toBeGreaterThan(numSteps);
    await healed.waitFor();
    expect(await firstRecall()).toBe(first);

    successor.child.kill('SIGTERM');
    await page.locator('.pill', { hasText: /stop/ }).waitFor();
    await page.locator('#link', { hasText: 'the run has ended' }).waitFor();
    const steps = await shown(page, '.along', STEP);
    const { code, stdout } = await successor.ended;
    expect(code).toBe(0);
    expect(stdout).toContain(`Stopped after ${steps} steps`);
    expect(complaints).toEqual([]);
    await untilAllGone(program);
    await untilAllGone(successor);
  });
});
