import { costPerThousand, speedOf } from '../cost.ts';
import { markup, type Markup } from '../markup.ts';
import { duration, figure, flopRate, percent } from '../numbers.ts';
import type { RunFacts, WorkFacts } from '../run-facts.ts';
import { runTable, type TableRow } from './table.ts';

/** Shows the speed, the fraction of the hardware's peak, where the time goes and the cost of 1,000 images. */
export function effortSection(runs: readonly RunFacts[], hourlyPrice: number | null): Markup {
  const cost = (work: WorkFacts) => costPerThousand(work, hourlyPrice);
  const row = (name: string, cell: (work: WorkFacts) => string): TableRow => ({
    name,
    cells: runs.map(({ work }) => cell(work)),
  });
  const rows = [
    row('Images per second', (work) => figure(speedOf(work).imagesPerSecond)),
    row('Training time', (work) => (work.isPartial === true ? '–' : duration(work.trainSeconds))),
    row('Images trained', (work) => (work.isPartial === true ? '–' : figure(work.images, 12))),
    ...(runs.some(({ work }) => (work.repeatedImages ?? 0) > 0)
      ? [row('Of those, in steps that were repeated', (work) => figure(work.repeatedImages, 12))]
      : []),
    row('Throughput per worker', (work) => flopRate(speedOf(work).flopsPerWorker)),
    row('Peak throughput per worker', (work) => flopRate(work.limitPerWorker)),
    row('Fraction of peak (MFU)', (work) => percent(speedOf(work).shareOfLimit)),
    row('Worker seconds per 1,000 images', (work) => figure(cost(work).workerSeconds)),
    row('CPU seconds per 1,000 images', (work) => figure(cost(work).processorSeconds)),
  ];
  if (hourlyPrice !== null) {
    const name = `Cost of 1,000 images, at ${figure(hourlyPrice, 6)} per worker-hour`;
    rows.push(row(name, (work) => figure(cost(work).money)));
  }
  return markup`<section class="card"><h2>Speed and cost</h2>${runTable('Speed and cost', runs, rows)}<ul class="aside"><li>Rates and fractions cover all jobs of the training, including waits, validations, checkpoints and compilation.</li>${runs.some(({ work }) => work.isPartial === true) ? markup`<li>A run without a training time has no record of its first jobs, so its rates cover only the later ones.</li>` : null}<li>Throughput counts the convolutions and matrix multiplications of applied steps. The peak is what large matrix multiplications reach on the same threads or GPU in the same precision, as the best of three trials at the start.</li><li>CPU seconds count the worker processes, but not the processes that decode images.</li>${hourlyPrice === null ? markup`<li>To see the cost in money, pass the price of one worker as <code>--hourly-price=PRICE</code>.</li>` : null}</ul>${timeTable(runs)}</section>`;
}

/** Shows where the time of the steps went, and how long the pauses between them took. */
function timeTable(runs: readonly RunFacts[]): Markup | null {
  const cellsOfRun = runs.map(({ work: { stepTime, jobStepTime, phases } }) => {
    const cells = new Map<string, string>();
    const addAccount = (prefix: string, account: WorkFacts['stepTime']): void => {
      if (account == null) return;
      for (const { words, percentage, seconds } of account.parts)
        cells.set(`${prefix}${words}`, `${percentage} % (${duration(seconds)})`);
      cells.set(`${prefix}measured steps`, figure(account.steps, 12));
    };
    addAccount('', stepTime);
    addAccount('last job: ', jobStepTime);
    for (const { phase, seconds } of phases) cells.set(`rank 0: ${phase}`, duration(seconds));
    return cells;
  });
  const names = [...new Set(cellsOfRun.flatMap((cells) => [...cells.keys()]))];
  if (names.length === 0) return null;
  const rows = names.map((name) => ({ name, cells: cellsOfRun.map((cells) => cells.get(name) ?? '–') }));
  return markup`<h3 class="aside">Where the time of a step goes, over all jobs and without the steps that compile</h3>${runTable('Where the time of a step goes', runs, rows)}`;
}
