import { runBench } from '../command-line.ts';
import { describeFirstSteps } from '../report.ts';
import { parseOptions, USAGE } from './options.ts';
import { timeSteps } from './time-steps.ts';

await runBench(parseOptions, USAGE, async (options) => {
  const report = await timeSteps(options);
  console.log(
    `median ${report.secondsPerStep.toFixed(3)} s, ${(report.batch / report.secondsPerStep).toFixed(2)} images/s, ` +
      `${report.peakMegabytes.toFixed(0)} MB at most, ` +
      (report.peerPeakMegabytes === null ? '' : `the peer ${report.peerPeakMegabytes.toFixed(0)} MB, `) +
      `JavaScript ${(100 * report.javascriptShare).toFixed(2)} % of the time`,
  );
  console.log(describeFirstSteps(report));
  if (report.geomean !== null) {
    console.log(`${report.geomean.toFixed(3)} times the peer's speed (geometric mean; above 1 is faster)`);
  }
  if (options.json) console.log(JSON.stringify(report));
});
