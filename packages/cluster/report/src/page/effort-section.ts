import { costPerThousand, speedOf } from '../cost.ts';
import { markup, type Markup } from '../markup.ts';
import { duration, figure, flopRate, percent } from '../numbers.ts';
import type { RunFacts, WorkFacts } from '../run-facts.ts';
import { runTable, type TableRow } from './table.ts';

/** Shows the speed, the fraction of the hardware's peak, the time by phase and the cost of 1,000 images. */
export function effortSection(runs: readonly RunFacts[], hourlyPrice: number | null): Markup {
  const cost = (work: WorkFacts) => costPerThousand(work, hourlyPrice);
  const row = (name: string, cell: (work: WorkFacts) => string): TableRow => ({
    name,
    cells: runs.map(({ work }) => cell(work)),
  });
  const rows = [
    row('Images per second', (work) => figure(speedOf(work).imagesPerSecond)),
    row('Training time', (work) => duration(work.trainSeconds)),
    row('Images trained', (work) => figure(work.images, 12)),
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
  return markup`<section class="card"><h2>Speed and cost</h2>${runTable('Speed and cost', runs, rows)}<ul class="aside"><li>Rates and fractions cover the whole training, including waits, validations, checkpoints and compilation.</li><li>Throughput counts the convolutions and matrix multiplications of applied steps. The peak is what large matrix multiplications reach on the same threads or GPU in the same precision, as the best of three trials at the start.</li><li>CPU seconds count the worker processes, but not the processes that decode images.</li>${hourlyPrice === null ? markup`<li>To see the cost in money, pass the price of one worker as <code>--hourly-price=PRICE</code>.</li>` : null}</ul>${phases(runs)}</section>`;
}

/** Shows the fraction of rank 0's step time that each phase took. */
function phases(runs: readonly RunFacts[]): Markup | null {
  const names = [...new Set(runs.flatMap(({ work }) => work.phases.map(({ phase }) => phase)))];
  if (names.length === 0) return null;
  const rows = names.map((phase) => ({
    name: phase,
    cells: runs.map(({ work }) => {
      const all = work.phases.reduce((sum, { seconds }) => sum + seconds, 0);
      const phaseSeconds = work.phases.find((entry) => entry.phase === phase)?.seconds;
      return phaseSeconds === undefined || all === 0
        ? '–'
        : `${percent(phaseSeconds / all)} (${duration(phaseSeconds)})`;
    }),
  }));
  return markup`<h3 class="aside">Time of rank 0 by phase</h3>${runTable('Time of rank 0 by phase', runs, rows)}`;
}
