import { processorHasBf16 } from '@circlet/tensorflow';
import { runBench } from '../command-line.ts';
import { describeFirstSteps } from '../report.ts';
import { BF16_LEFT_OUT } from './configuration.ts';
import { describeLimit } from './limit.ts';
import { parseOptions, type StepOptions, USAGE } from './options.ts';
import { tableOf, timeTable } from './table.ts';
import { timeSteps } from './time-steps.ts';

async function bench(options: StepOptions): Promise<void> {
  const hasBf16 = processorHasBf16();
  if (options.single === null && !hasBf16) console.log(BF16_LEFT_OUT);
  const report =
    options.single === null
      ? await timeTable(options, tableOf(options, hasBf16))
      : await timeSteps(options.single, options);
  if ('secondsPerStep' in report) {
    console.log(
      `median ${report.secondsPerStep.toFixed(3)} s, ${(report.batch / report.secondsPerStep).toFixed(2)} images/s, ` +
        `${report.peakMegabytes.toFixed(0)} MB at most, ` +
        (report.peerPeakMegabytes === null ? '' : `the peer ${report.peerPeakMegabytes.toFixed(0)} MB, `) +
        `JavaScript ${(100 * report.javascriptShare).toFixed(2)} % of the time`,
    );
    console.log(describeFirstSteps(report));
    console.log(describeLimit(report.limit));
  }
  if (report.geomean !== null) {
    console.log(`${report.geomean.toFixed(3)} times the peer's speed (geometric mean; above 1 is faster)`);
  }
  if (options.json) console.log(JSON.stringify(report));
}

await runBench(parseOptions, USAGE, bench);
