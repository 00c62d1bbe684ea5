import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { findChromium, openBrowser } from '@circlet/testing/browser';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PAGE_TOKEN, serveLiveRun, type ServedRun } from '../support/live-page.ts';
import { DESKTOP, fullRun, opened, text, until } from '../support/open-page.ts';
import { pace, trace, waitsFor } from '../support/worker-messages.ts';

const chromium = findChromium();

const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true } as const;

/** Makes one rank's link busy all the time, for long enough that the straggler detector announces it. */
function slowAt(run: ServedRun, slowRank: number): void {
  const { members } = run.membership.state;
  for (let second = 0; second < 9; second++) {
    for (const { id, rank } of members) {
      const to = (rank + 1) % members.length;
      run.says(id, 'pace', pace(1e7, [{ to, share: rank === slowRank ? 0.95 : 0.1 }]));
    }
  }
}

describe.skipIf(chromium === null)('the dashboard in a browser', () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser(chromium as string);
  });
  afterAll(async () => {
    await browser?.close();
  });

  it('has no violation that axe knows of, in light and dark, on a desktop and a phone', async () => {
    const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');
    await using run = await fullRun({ numWorkers: 3 });
    for (const size of [DESKTOP, PHONE]) {
      await using open = await opened(browser, run, { ...size, reducedMotion: 'reduce', bypassCSP: true });
      const { page } = open;
      await until(page, '#gallery', /nearest neighbour/);
      for (const colorScheme of ['light', 'dark'] as const) {
        await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
        await page.evaluate(axe);
        expect(await violations(page, 'html'), colorScheme).toEqual([]);
        await page.getByRole('button', { name: 'Stop after this step' }).click();
        await page.getByLabel('Run token').waitFor();
        expect(await violations(page, 'dialog'), `a question (${colorScheme})`).toEqual([]);
        await page.keyboard.press('Escape');
        const overflow = await page.evaluate<number>('document.documentElement.scrollWidth - innerWidth');
        expect(overflow, `wider than the screen (${colorScheme})`).toBeLessThanOrEqual(0);
      }
    }
  });

  it('works by keyboard: reading curves, and draining a worker after a confirmation', async () => {
    await using run = await fullRun({ numWorkers: 3 });
    await using open = await opened(browser, run);
    const { page, complaints } = open;
    await until(page, '.along', /step 200/);
    await page.keyboard.press('Tab');
    expect(await page.evaluate<string>('document.activeElement.textContent')).toBe('Skip to the run');
    await page.locator('[data-curve=loss] .plot').focus();
    await page.keyboard.press('Home');
    await page.keyboard.press('ArrowRight');
    expect(await text(page, '#spoken')).toMatch(/^Loss: \d+\.\d at step 5$/);
    await page.keyboard.press('Escape');

    await page.getByRole('button', { name: 'Drain rank 2' }).focus();
    await page.keyboard.press('Enter');
    await until(page, 'dialog h2', 'Drain rank 2?');
    expect(run.membership.state.phase).toBe('running');
    await page.keyboard.type('not-the-token-0123456789');
    await page.keyboard.press('Enter');
    await until(page, 'dialog .problem', /token/);
    expect(run.membership.state.phase).toBe('running');
    await page.keyboard.type(PAGE_TOKEN);
    await page.keyboard.press('Enter');
    await until(page, '#spoken', 'rank 2');
    expect(run.membership.state.members.map(({ isLeaving }) => isLeaving)).toEqual([false, false, true]);
    // The browser itself tells its console of the 401.
    expect(complaints.filter((complaint) => !complaint.includes('401'))).toEqual([]);
  });

  it.each([
    [3, 'text'],
    [8, 'title'],
  ])("shows each link's throughput and wait among %i workers, as %s", async (count, how) => {
    await using run = await serveLiveRun({ numWorkers: count });
    for (const { id, rank } of run.membership.state.members) run.says(id, 'pace', pace(1e7 * (rank + 1)));
    await using open = await opened(browser, run);
    const { page } = open;
    await until(page, '#ring', `${count} workers`);
    const told = await page.evaluate<string[]>(
      how === 'title'
        ? `document.querySelector('.ring').title.split('\\n')`
        : `[...document.querySelectorAll('.ring text.small')].map((label) => label.textContent)`,
    );
    expect(told).toHaveLength(count);
    for (const edge of told) expect(edge).toMatch(/\d+\sMB\/s.*wait.*\d+\s%/);
  });

  it('lists the slowest links as text when the ring is too crowded', async () => {
    await using run = await serveLiveRun({ numWorkers: 8 });
    slowAt(run, 5);
    // Rank 3 waits for what rank 2 sends, the longest.
    run.says('w3', 'whereabouts', waitsFor(2));
    await using open = await opened(browser, run);
    const { page } = open;
    await until(page, '#ring', '8 workers');
    const said = await page.locator('#ring li').allTextContents();
    expect(said.map((edge) => edge.split(':')[0])).toEqual(['5 → 6', '2 → 3', '0 → 1']);
    for (const edge of said) expect(edge).toMatch(/\d+\sMB\/s, busy \d+\s%, waiting \d+\s% of the time/);
  });

  it("explains what a step's timeline omits", async () => {
    await using run = await serveLiveRun({ numWorkers: 17 });
    run.isWatched();
    run.trains(0);
    for (const { id, rank } of run.membership.state.members) {
      const { spans, ...rest } = trace(2, rank);
      const passes = spans.map((span) => (span.name === 'forward' ? { ...span, name: 'forward and backward' } : span));
      run.says(id, 'trace', { ...rest, spans: passes.filter(({ name }) => name !== 'backward') });
    }
    await using open = await opened(browser, run);
    await until(open.page, '#timeline', /one bar on a GPU.*buckets are drawn for up to 16 ranks/);
    expect(await open.page.locator('.legend li:visible').allTextContents()).not.toContain('gradient buckets');
  });

  it('reconnects to a new coordinator, and shows only its run', async () => {
    const first = await fullRun();
    await using open = await opened(browser, first);
    const { page } = open;
    await until(page, '.along', /step 200/);
    await until(page, '#gallery', /nearest neighbour is right/);
    const numEvents = await page.locator('#events li').count();
    await first.goesAway();
    await until(page, '#link', 'connection lost');
    await until(page, '#rescue', 'circlet take-over runs/20261127-emoji-quickstart');
    await using second = await serveLiveRun({ port: Number(new URL(first.origin).port) });
    second.trains(0);
    second.trains(1);
    for (let save = 0; save < numEvents; save++) second.live.event('checkpoint saved', { step: 1, path: '1' });
    await until(page, '#link', 'live');
    await until(page, '.along', 'step 2 of');
    second.trains(2);
    await until(page, '.along', 'step 3 of');
    await until(page, '#events', /checkpoint.*step 1\b/i);
    expect(await text(page, '#events')).not.toMatch(/step 186\b/);
    expect(await page.locator('.lookup').count()).toBe(0);
    expect(await text(page, '[data-curve=recall] .now')).toBe('');
    expect(await page.locator('#circle .square').isVisible()).toBe(false);
  });

  it('draws no more points than pixels per update with 10,000 steps of history', async () => {
    await using run = await serveLiveRun({ totalSteps: 20_000 });
    let next = 0;
    while (next < 10_000) run.trains(next++);
    await using open = await opened(browser, run);
    const { page } = open;
    await until(page, '.along', /step 10.000/);
    await awaitUpdates(page);
    await page.evaluate(`{
      globalThis.numLines = 0;
      for (const { prototype } of [Path2D, CanvasRenderingContext2D]) {
        const { lineTo } = prototype;
        prototype.lineTo = function (...to) {
          globalThis.numLines++;
          return lineTo.apply(this, to);
        };
      }
    }`);
    // How many steps come between two updates: one, or as many as move a curve by a pixel, so that all are drawn anew.
    for (const [numSteps, mostLines] of [
      [1, 0],
      [70, 2 * DESKTOP.viewport.width],
    ] as const) {
      const numUpdates = 10;
      const linesBefore = await page.evaluate<number>('globalThis.numLines');
      const ms = await mainThreadMs(page, async () => {
        for (let update = 0; update < numUpdates; update++) {
          const seen = await nextUpdate(page);
          for (let step = 0; step < numSteps; step++) run.trains(next++);
          await seen();
        }
      });
      const numLines = ((await page.evaluate<number>('globalThis.numLines')) - linesBefore) / numUpdates;
      console.info(
        `an update with 10,000 steps of history and ${numSteps} more: ${numLines} lines, ${(ms / numUpdates).toFixed(2)} ms of the main thread`,
      );
      // Time depends on the machine, so the test checks the amount of drawing instead.
      expect(numLines).toBeLessThanOrEqual(mostLines);
      if (mostLines > 0) expect(numLines).toBeGreaterThan(0);
    }
  });

  it('marks the slow link among 256 workers, and updates only visible text', async () => {
    await using run = await serveLiveRun({ numWorkers: 256 });
    const { members } = run.membership.state;
    run.isWatched();
    for (let step = 0; step < 50; step++) run.trains(step);
    for (const { id, rank } of members) run.says(id, 'trace', trace(2, rank));
    slowAt(run, 1);
    await using open = await opened(browser, run);
    const { page } = open;
    await until(page, '#workers', '256 training');
    expect(await page.locator('#workers tbody tr').count()).toBe(256);
    await until(page, '#ring', /256 workers.*The slowest link is 1 → 2/);
    await until(page, '#timeline', /all workers on one clock/);
    await awaitUpdates(page);
    await page.evaluate(`{
      globalThis.numWords = globalThis.numBuilt = 0;
      new MutationObserver((records) => {
        for (const { type, addedNodes } of records) {
          if (type === 'characterData') globalThis.numWords++;
          else globalThis.numBuilt += addedNodes.length;
        }
      }).observe(document.querySelector('main'), { childList: true, characterData: true, subtree: true });
    }`);
    const numUpdates = 4;
    const ms = await mainThreadMs(page, async () => {
      for (let beat = 0; beat < numUpdates; beat++) {
        const seen = await nextUpdate(page);
        members.forEach(({ id }, rank) => {
          run.says(id, 'heartbeat', { step: 50 + beat, phase: 'gradients', residentBytes: 1e9, shareDone: 0 });
          run.says(id, 'pace', pace(1e6 * (rank + beat)));
        });
        run.trains(50 + beat);
        await seen();
      }
    });
    const [numWords = 0, numBuilt] = await page.evaluate<number[]>('[globalThis.numWords, globalThis.numBuilt]');
    console.info(
      `an update with 256 workers: ${numWords / numUpdates} words, ${(ms / numUpdates).toFixed(2)} ms of the main thread`,
    );
    expect(numWords).toBeGreaterThan(0);
    expect(numWords).toBeLessThan((members.length / 2) * numUpdates);
    expect(numBuilt).toBe(0);
    const inView = `[...document.querySelectorAll('#workers tbody th')].filter((cell) => cell.checkVisibility({ contentVisibilityAuto: true }))`;
    const numLaidOut = await page.evaluate<number>(`${inView}.length`);
    expect(numLaidOut).toBeGreaterThan(0);
    expect(numLaidOut).toBeLessThan(members.length / 2);
    // Rows outside the viewport keep their text for search and screen readers, and are updated when they become
    // visible.
    const last = page.locator('#workers tbody tr').last();
    expect(await last.textContent()).toContain('training');
    await last.scrollIntoViewIfNeeded();
    await until(page, '#workers tbody:last-child tr:last-child [data-head=Step]', String(50 + numUpdates - 1));
  });
});

interface Violation {
  readonly id: string;
  readonly nodes: readonly { readonly html: string }[];
}

/** Returns the accessibility violations that axe finds in the page. */
async function violations(page: Page, within: string): Promise<string[]> {
  const found = await page.evaluate<{ violations: Violation[] }>(`axe.run(${JSON.stringify(within)})`);
  return found.violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html.slice(0, 120)).join(' | ')}`);
}

interface TraceEvent {
  readonly name: string;
  readonly ph: string;
  readonly pid: number;
  readonly tid: number;
  readonly dur?: number;
  readonly tdur?: number;
  readonly args?: { readonly chrome_mojo_event_info?: { readonly mojo_interface_tag?: string } };
}

/**
 * Makes `globalThis.update` resolve on the next update. Polling from the test would be measured along with the page.
 */
async function awaitUpdates(page: Page): Promise<void> {
  await page.evaluate(`{
    let updated;
    const wait = () => (globalThis.update = new Promise((resolve) => (updated = resolve)));
    wait();
    new MutationObserver(() => {
      updated();
      wait();
    }).observe(document.querySelector('.along'), { childList: true, characterData: true, subtree: true });
  }`);
}

/** Waits for the update that follows this call, even where it comes before the page is asked for it. */
async function nextUpdate(page: Page): Promise<() => Promise<void>> {
  const next = await page.evaluateHandle<{ update: Promise<void> }>('({ update: globalThis.update })');
  return () => next.evaluate(({ update }) => update);
}

/** Measures the CPU time of the page's main thread, without its waits for the CPU and its work for the test. */
async function mainThreadMs(page: Page, during: () => Promise<void>): Promise<number> {
  const session = await page.context().newCDPSession(page);
  const events: TraceEvent[] = [];
  session.on('Tracing.dataCollected', ({ value }) => events.push(...(value as unknown as TraceEvent[])));
  const complete = new Promise<void>((resolve) => session.once('Tracing.tracingComplete', () => resolve()));
  await session.send('Tracing.start', {
    categories: 'devtools.timeline,toplevel',
    transferMode: 'ReportEvents',
  });
  await during();
  await session.send('Tracing.end');
  await complete;
  const updates = events.find(({ name }) => name === 'FireAnimationFrame');
  const ofPage = events.filter(({ ph, pid, tid }) => ph === 'X' && pid === updates?.pid && tid === updates.tid);
  const msOf = (some: readonly TraceEvent[]): number =>
    some.reduce((sum, { tdur, dur = 0 }) => sum + (tdur ?? dur), 0) / 1_000;
  const tasks = ofPage.filter(({ name }) => name.endsWith('RunTask'));
  const questions = ofPage.filter(
    ({ args }) => args?.chrome_mojo_event_info?.mojo_interface_tag === 'blink.mojom.DevToolsSession',
  );
  if (tasks.length === 0 || questions.length === 0) throw new Error('the trace has no tasks of the page');
  return msOf(tasks) - msOf(questions);
}
