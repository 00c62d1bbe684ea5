import { findChromium, openBrowser } from '@circlet/testing/browser';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PAGE_TOKEN, serveLiveRun } from '../support/live-page.ts';
import { DESKTOP, fullRun, opened, text, until } from '../support/open-page.ts';

const chromium = findChromium();

describe.skipIf(chromium === null)('the dashboard in a browser', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser(chromium as string);
  });
  afterAll(async () => {
    await browser?.close();
  });

  it('shows the same values as the metrics, and keeps updating', async () => {
    await using run = await fullRun();
    await using open = await opened(browser, run);
    const { page, complaints, requests } = open;
    await until(page, '#run-name', 'emoji-quickstart');
    for (const next of [200, 201, 202]) {
      run.trains(next, { images: 128 + next });
      await until(page, '.along', `step ${next + 1} of`);
      const metrics = await run.metrics.registry.metrics();
      const metric = (name: string): number =>
        Number(new RegExp(`^${name}(?:{[^}]*})? (\\S+)$`, 'm').exec(metrics)?.[1]);
      expect(Number(await text(page, '#figure-loss'))).toBeCloseTo(metric('circlet_loss'), 1);
      expect(Number(await text(page, '#figure-learning-rate'))).toBeCloseTo(metric('circlet_learning_rate'), 4);
      expect(Number(await text(page, '#figure-recall-1'))).toBe(metric('circlet_validation_score'));
      expect(Number(await text(page, '#figure-workers'))).toBe(metric('circlet_workers'));
      // The headline follows the clock, whereas the curve follows the steps' own times, which this test makes up.
      let snapshot = '';
      run.live.feed.subscribe((json) => (snapshot = json))[Symbol.dispose]();
      const { state } = JSON.parse(snapshot) as { state: { status: { imagesPerSecond: number } } };
      const speed = Number((await text(page, '#figure-images-per-second')).replaceAll(/\s/g, ''));
      expect(Math.abs(speed - state.status.imagesPerSecond)).toBeLessThanOrEqual(0.5);
      expect(await text(page, '.along')).toContain(`generation ${metric('circlet_generation')}`);
    }
    const scores = [{ name: 'lfw', value: 0.987, margin: 0 }];
    run.says('w0', 'evaluation', {
      step: 202,
      what: 'verification',
      scores,
      conventions: [],
      numImages: 12,
      numClasses: 0,
    });
    await until(page, '#curves', /Accuracy on lfw\s*0\.987/i);
    await until(page, '#timeline', /all workers on one clock/);
    await until(page, '#gallery', /nearest neighbour is right for 1 of these 2/);
    await until(page, '#events', /checkpoint.*step 186\b/i);
    expect(complaints).toEqual([]);
    // The page has requested nothing from other origins.
    expect(requests.filter((url) => !url.startsWith(run.origin) && !url.startsWith(`blob:${run.origin}`))).toEqual([]);
  });

  it('saves and stops after a confirmation, which Escape cancels', async () => {
    await using run = await fullRun();
    await using open = await opened(browser, run, DESKTOP, `/#token=${PAGE_TOKEN}`);
    const { page } = open;
    await until(page, '.along', /step 200/);
    expect(page.url()).not.toContain(PAGE_TOKEN);
    await page.getByRole('button', { name: 'Stop after this step' }).click();
    await page.keyboard.press('Escape');
    expect(run.membership.state.stopping).toBe(false);
    await page.getByRole('button', { name: 'Checkpoint now' }).click();
    await page.getByRole('button', { name: 'Save it' }).click();
    await until(page, '#spoken', /checkpoint/i);
    expect(run.sent.filter(([, kind]) => kind === 'checkpointWanted').map(([to]) => to)).toEqual(['w0', 'w1']);
    await page.getByRole('button', { name: 'Stop after this step' }).click();
    await page.getByRole('button', { name: 'Stop it' }).click();
    await until(page, '.pill', 'stopping after this step');
    expect(run.membership.state.stopping).toBe(true);
  });

  it('names the token’s file before training, promises no checkpoint, and says when the connection is lost', async () => {
    await using run = await serveLiveRun({ numWorkers: 0 });
    await using open = await opened(browser, run);
    const { page } = open;
    await page.getByRole('button', { name: 'Stop after this step' }).click();
    expect(await text(page, 'dialog')).toMatch(/without a new checkpoint.*page-1\.token/s);
    await run.goesAway();
    await until(page, '.pill', 'no connection');
  });

  it('shows a killed worker as lost, and the remaining ones', async () => {
    await using run = await fullRun({ numWorkers: 3 });
    await using open = await opened(browser, run);
    const { page } = open;
    await until(page, '.along', /step 200/);
    const how = 'was killed by SIGKILL';
    run.membership.dispatch({ kind: 'exited', slot: 1, how, nowMs: Date.now() });
    await until(page, 'tr[data-state=lost]', 'lost');
    await until(page, '#events', 'was killed by SIGKILL');
    expect(await text(page, '#figure-workers + .note')).toBe('1 worker lost');
  });

  it('shows nothing without its token on a public address', async () => {
    await using run = await serveLiveRun({ token: PAGE_TOKEN });
    run.trains(0);
    await using open = await opened(browser, run);
    const { page } = open;
    await until(page, 'dialog h2', 'This dashboard is locked');
    // A browser closes a dialog at the second one, whatever the page says.
    for (let times = 0; times < 2; times++) {
      await page.keyboard.press('Escape');
      await page.locator('dialog[open] #ask-token:focus').waitFor();
    }
    await page.keyboard.type('not-the-токен-0123456789');
    await page.keyboard.press('Enter');
    await until(page, 'dialog .problem', /token/);
    await page.keyboard.type(PAGE_TOKEN);
    await page.keyboard.press('Enter');
    await until(page, '.along', 'step 1 of');
  });
});
