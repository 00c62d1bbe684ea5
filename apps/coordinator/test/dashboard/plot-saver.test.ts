import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type FeedMessage, MAX_DENSITIES } from '@circlet/dashboard';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { plotSaver, loadPlots } from '../../src/cluster/dashboard/plot-saver.ts';
import { MAX_PLOTS_BYTES } from '../../src/cluster/dashboard/limits.ts';
import { NO_PLOTS } from '../../src/cluster/dashboard/plots-format.ts';
import { PLOTS_FILE } from '../../src/cluster/run-folder/file-names.ts';
import { serveLiveRun, type ServedRun } from '../support/live-page.ts';
import { density, retrievals } from '../support/worker-messages.ts';

const complain = (text: string): never => expect.fail(text);

/** Returns the snapshot that a new subscriber gets. */
function hello({ live }: ServedRun): FeedMessage & { type: 'hello' } {
  const told: string[] = [];
  live.feed.subscribe((json) => told.push(json))[Symbol.dispose]();
  return JSON.parse(told[0] as string) as FeedMessage & { type: 'hello' };
}

describe("the dashboard's saved plots", () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'circlet-plots-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  const kept = async (run: ServedRun): Promise<ReturnType<typeof loadPlots>> => {
    const options = { folder, currentPlots: () => run.live.plots, nowMs: () => 0, warn: complain };
    await plotSaver(options).save();
    return loadPlots(folder, complain);
  };

  it('are restored for the run that continues', async () => {
    await using first = await serveLiveRun();
    for (let step = 0; step < 190; step++) first.trains(step);
    for (const step of [50, 150]) first.says('w0', 'density', density(step));
    first.says('w0', 'retrievals', await retrievals(186));
    const earlier = { observed: null, curves: null, events: [], plots: await kept(first) };

    await using second = await serveLiveRun({ earlier, firstStep: 186 });
    const { state, densities } = hello(second);
    expect(densities).toEqual(hello(first).densities);
    expect(densities.map(({ step }) => step)).toEqual([51, 151]);
    expect(state.gallery).toEqual(hello(first).state.gallery);
    const sheets = [first, second].map(async ({ origin }) => (await fetch(`${origin}/gallery.jpg`)).arrayBuffer());
    const [before, after] = await Promise.all(sheets);
    expect(after).toEqual(before);

    // Its checkpoint is older than the evaluation: other weights had found those neighbours.
    await using third = await serveLiveRun({ earlier, firstStep: 155 });
    expect(hello(third).state.gallery).toBeNull();
  });

  it('are saved at once after an evaluation, otherwise every ten seconds, and fit the size limit', async () => {
    let nowMs = 0;
    let plots = NO_PLOTS;
    const keeper = plotSaver({ folder, currentPlots: () => plots, nowMs: () => nowMs, warn: complain });
    const written = async (): Promise<number> => {
      await keeper.tick();
      return loadPlots(folder, complain).densities.length;
    };
    const { step, pairs, bins, least, cells } = density(1);
    const frame = { step, pairs, bins, least, between: 'images', cells: Buffer.from(cells).toString('base64') };
    plots = { ...plots, densities: [frame] };
    expect(await written()).toBe(0);
    nowMs = 10_000;
    expect(await written()).toBe(1);
    const sheet = Buffer.alloc(512 * 1024).toString('base64');
    plots = {
      densities: Array.from({ length: MAX_DENSITIES }, () => frame),
      retrievals: { ...(await retrievals(2)), sheet },
    };
    expect(await written()).toBe(MAX_DENSITIES);
    expect(statSync(join(folder, PLOTS_FILE)).size).toBeLessThan(MAX_PLOTS_BYTES / 2);
  });

  it.each([
    ['cut off', (text: string) => text.slice(0, 100), /not JSON/],
    ['of another format', (text: string) => text.replace('"format":1', '"format":2'), /format/],
    [
      'with cells that are no square',
      (text: string) => text.replace('"bins":48', '"bins":49'),
      /not bins × bins cells/,
    ],
  ])('start empty with a warning when their file is corrupt: %s', async (_what, damage, why) => {
    await using run = await serveLiveRun();
    run.says('w0', 'density', density(1));
    await kept(run);
    const path = join(folder, PLOTS_FILE);
    writeFileSync(path, damage(readFileSync(path, 'utf8')));
    const warnings: string[] = [];
    expect(loadPlots(folder, (text) => warnings.push(text))).toEqual(NO_PLOTS);
    expect(warnings).toEqual([expect.stringMatching(why)]);
  });

  it('warn once when they cannot be written', async () => {
    const warnings: string[] = [];
    let plots = NO_PLOTS;
    const warn = (text: string): void => void warnings.push(text);
    const keeper = plotSaver({ folder: join(folder, 'gone'), currentPlots: () => plots, nowMs: () => 0, warn });
    for (const step of [1, 2]) {
      plots = { ...plots, retrievals: await retrievals(step) };
      await keeper.save();
    }
    expect(warnings).toEqual([expect.stringMatching(/^cannot write .*gone\/live-page\.json: ENOENT/)]);
  });
});
