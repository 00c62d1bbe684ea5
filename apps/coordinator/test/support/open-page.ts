import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { serveLiveRun, type ServedRun } from './live-page.ts';
import { density, retrievals, trace } from './worker-messages.ts';

export const DESKTOP = { viewport: { width: 1360, height: 900 } } as const;

/** Opens a run's dashboard. Any message on its console fails the test. */
export async function opened(browser: Browser, run: ServedRun, options: BrowserContextOptions = DESKTOP, path = '/') {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  // The timeout suits the slowest machine, and only ends a hung test.
  page.setDefaultTimeout(120_000);
  const complaints: string[] = [];
  const requests: string[] = [];
  page.on('pageerror', ({ message }) => complaints.push(message));
  page.on('console', (message) => ['error', 'warning'].includes(message.type()) && complaints.push(message.text()));
  page.on('request', (request) => requests.push(request.url()));
  await page.goto(`${run.origin}${path}`);
  return { page, complaints, requests, [Symbol.asyncDispose]: () => context.close() };
}

export const text = (page: Page, selector: string) => page.locator(selector).first().textContent();
export const until = (page: Page, selector: string, wanted: string | RegExp) =>
  page.locator(selector).filter({ hasText: wanted }).first().waitFor();

/** A run in which everything has happened that the page shows. */
export async function fullRun(options: Parameters<typeof serveLiveRun>[0] = {}): Promise<ServedRun> {
  const run = await serveLiveRun(options);
  run.isWatched();
  for (let step = 0; step < 200; step++) run.trains(step);
  run.says('w0', 'density', density(150));
  run.says('w0', 'retrievals', await retrievals(186));
  const scores = [{ name: 'recallAt1', value: 0.497, margin: 0 }];
  run.says('w0', 'evaluation', {
    ...{ step: 186, what: 'unseen', conventions: [], numImages: 4_000, numClasses: 609 },
    scores,
  });
  run.says('w0', 'checkpointSaved', { step: 186, path: 'runs/1/checkpoints/step-000186' });
  // It was asked for at the first step.
  const step = 2;
  for (const { id, rank } of run.membership.state.members) run.says(id, 'trace', trace(step, rank));
  return run;
}
