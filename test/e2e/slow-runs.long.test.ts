import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { whyNoLinkedHosts } from '../../tools/bench/src/links/linked-hosts.ts';
import { type LogLine, PART_OF, plantedRun } from './support/planted-run.ts';
import { getText } from './support/deadline.ts';
import { temporaryPlace } from './support/place.ts';
import { lastJson, launch, originOf, reportOf, run, stop } from './support/runs.ts';

const obstacle = await whyNoLinkedHosts();

const warningsIn = (log: readonly { event: string; text?: string }[]): string[] =>
  log.flatMap(({ event, text = '' }) => (event === 'warning' ? text : []));
const LARGE_WAIT = /^The workers spend/;

/** The first step compiles, and so does a later one for each graph of the neighbouring world sizes. */
function expectAllButCompiling(numMeasured: number, log: readonly { event: string }[]): void {
  const numLeftOut = log.filter(({ event }) => event === 'step').length - numMeasured;
  expect(numLeftOut).toBeGreaterThan(1);
  expect(numLeftOut).toBeLessThan(30);
}

describe.skipIf(obstacle !== null)(`a run on two hosts${obstacle === null ? '' : ` (not here: ${obstacle})`}`, () => {
  // A sharded head makes the ranks wait for each other within the step too. Each cause is so strong that it outweighs a busy machine.
  it.each([
    [
      'slow link',
      12,
      /all-reduce\. A network link is saturated.* eth0 \(10\.99\.0\.1\) on a, .* on b\..*--rendezvous=ADDRESS; a also has ib0 \(10\.98/,
    ],
    ['slow storage', 6, /waiting for images\..*--decoders.*prepare/],
    ['slow worker', 5, /on b takes [\d.]+ times as long.*train without it/],
  ] as const)('with a %s says so once, with the remedy', async (cause, strength, verdict) => {
    const isDone = (log: readonly LogLine[]): boolean => {
      const numSteps = log.filter(({ event }) => event === 'step').length;
      // The straggler detector needs 15 steps, and would have blamed a worker by then.
      return numSteps >= 60 || (numSteps >= 18 && warningsIn(log).some((text) => verdict.test(text)));
    };
    const { log, stepTime, page } = await plantedRun({
      cause,
      strength,
      isDone,
      flags: [`--set=head.sharded=${cause !== 'slow storage'}`],
    });

    const verdicts = warningsIn(log).filter(
      (text) => LARGE_WAIT.test(text) || /waits for data/.test(text) || verdict.test(text),
    );
    // On a crowded machine the all-reduce really waits for cores, and the run says so.
    const ofCores = verdicts.filter((text) => text.includes('all-reduce. Cores are scarce'));
    expect(verdicts.filter((text) => !ofCores.includes(text))).toEqual([expect.stringMatching(verdict)]);
    const { steps, ...parts } = stepTime;
    expectAllButCompiling(steps, log);
    expect(parts[PART_OF[cause]]).toBe(
      Math.max(...Object.values(ofCores.length > 0 ? { ...parts, network: 0 } : parts)),
    );
    expect(page).toContain('waiting for the all-reduce');
    if (cause !== 'slow worker') expect(page).toMatch(verdict);
  });
});

it('the quick start gets no warning of a wait, and all that show its account agree', async () => {
  using place = temporaryPlace();
  await using program = launch(place, ['--run-dir=run', '--skip-embeddings', '--workers=2']);
  await program.logged(({ text = '' }) => text.startsWith('A step takes'));
  const metrics = await getText(`${await originOf(program)}/metrics`);
  const live = lastJson<{ stepTime: object; recentImagesPerSecond: number }>(
    await run(place, ['status', 'run', '--json']),
  );
  await stop(program);

  expect(warningsIn(program.log).filter((text) => LARGE_WAIT.test(text))).toEqual([]);
  const { steps, ...parts } = reportOf(program)?.['stepTime'] as Record<string, number>;
  expectAllButCompiling(steps!, program.log);
  for (const part of ['computing', 'images', 'network', 'slowerWorker']) {
    const [, scraped] =
      new RegExp(`^circlet_step_time_seconds_total\\{part="${part}".* (\\S+)$`, 'm').exec(metrics) ?? [];
    expect(Number(scraped)).toBeLessThanOrEqual(parts[part]! + 1e-9);
  }
  expect(Object.keys(live.stepTime)).toEqual(['steps', ...Object.keys(parts)]);
  expect(live.recentImagesPerSecond).toBeGreaterThan(0);

  const lines = readFileSync(join(place.path, 'run/coordinator.log'), 'utf8').match(/(?<=A step takes ).*(?=\.$)/gm);
  expect(lines).toHaveLength(2);
  const closing = lines?.[1] ?? '';
  expect(await run(place, ['status', 'run'])).toContain(closing.replace('this job', 'all jobs'));
  const page = readFileSync(join(place.path, 'run/report/index.html'), 'utf8');
  for (const [, share, words] of closing.matchAll(/(\d+ %) ([a-z -]+)/g))
    expect(page).toContain(`${words}</th><td>${share} (`);
});
