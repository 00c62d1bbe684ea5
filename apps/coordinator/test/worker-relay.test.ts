import { expect, it } from 'vitest';
import { workerRelay } from '../src/cluster/telemetry/worker-relay.ts';

const header = (name: string) => `# HELP ${name} Some help.\n# TYPE ${name} counter`;
const pageOf = (steps: number) =>
  `${header('steps')}\nsteps{run="r"} ${steps}\n\n${header('none')}\n\n${header('waits')}\nwaits{for="data",run="r"} 1\n`;
const workers = [
  { id: 'a', labels: { worker: 'a' } },
  { id: 'b', labels: { worker: '"b" $&' } },
];

it('merges the pages of all workers, and keeps the last values of one that does not answer', async () => {
  let steps: Record<string, number> = { a: 1, b: 2 };
  const relay = workerRelay((id, isSummary) => id in steps && relay.received(id, pageOf(steps[id] ?? 0), isSummary));
  const scrape = { isSummary: true, timeoutMs: 1 };
  await relay.scrapeAll(workers, scrape);
  steps = { a: 3 };
  expect((await relay.scrapeAll(workers, scrape)).split('\n')).toEqual([
    ...header('steps').split('\n'),
    'steps{worker="a",run="r"} 3',
    'steps{worker="\\"b\\" $&",run="r"} 2',
    ...header('waits').split('\n'),
    'waits{worker="a",for="data",run="r"} 1',
    'waits{worker="\\"b\\" $&",for="data",run="r"} 1',
    '',
  ]);
  expect(await relay.scrapeOne('b', scrape)).toBeNull();
});

it('answers a scrape only with the page of its worker and its level of detail', async () => {
  const relay = workerRelay(() => undefined);
  const scraped = relay.scrapeOne('far', { isSummary: false, timeoutMs: 60_000 });
  relay.received('near', 'of near', false);
  relay.received('far', 'summary of far', true);
  relay.received('far', 'of far', false);
  expect(await scraped).toBe('of far');
});
