import { findChromium, openBrowser } from '@circlet/testing/browser';
import { expect, it } from 'vitest';
import { connectionIs, openDashboard, shownNumber, shownStep } from '../support/page.ts';
import { temporaryPlace } from '../support/place.ts';
import { worker } from '../support/program.ts';
import { coordinatorFlagOf, originOf, serve, succeeded } from '../support/runs.ts';

// What needs no real run is tested in apps/coordinator/test/live.

const chromium = findChromium();

it.skipIf(chromium === null)('the dashboard of a real run shows what its log says', async () => {
  using place = temporaryPlace();
  await using browser = await openBrowser(chromium as string);
  // The first step compiles and has no speed.
  await using coordinator = serve(place, ['--workers=1', `--recipe=${place.recipe({ steps: 2 })}`]);
  const { page, complaints } = await openDashboard(browser, await originOf(coordinator));
  // The worker starts only now, so the run cannot end before the page is open.
  await connectionIs(page, 'live');
  await using joined = worker(['join', await coordinatorFlagOf(coordinator), '--threads=1'], { cwd: place.path });
  await Promise.all([succeeded(coordinator), succeeded(joined), connectionIs(page, 'over')]);

  const step = await coordinator.logged({ event: 'step', isWarmUp: false });
  const phases = step['seconds'] as Readonly<Record<string, number>>;
  const seconds = ['waiting for data', 'gradients', 'apply'].reduce((sum, phase) => sum + (phases[phase] ?? NaN), 0);
  await expect.poll(() => shownStep(page)).toBe(2);
  for (const [figure, value] of [
    ['loss', step['loss']],
    ['learning-rate', step['learningRate']],
  ] as const) {
    // The page shows three digits.
    expect((await shownNumber(page, `#figure-${figure}`)) / Number(value), figure).toBeCloseTo(1, 2);
  }
  // The page and the log each read the clock when a step's report arrives, so only the step's own time is an exact bound.
  const speed = await shownNumber(page, '#figure-images-per-second');
  expect(speed).toBeLessThan((1.01 * Number(step['images'])) / seconds);
  expect(speed).toBeGreaterThan(Number(step['recentImagesPerSecond']) / 4);
  expect(complaints).toEqual([]);
});
