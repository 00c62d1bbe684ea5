import { runBench } from '../command-line.ts';
import { assertHostsLinked } from './linked-hosts.ts';
import { parseOptions, USAGE } from './options.ts';
import { timeLinks } from './table.ts';

await runBench(parseOptions, USAGE, async (options) => {
  await assertHostsLinked();
  const report = await timeLinks(options);
  if (report.geomean !== null) {
    console.log(`${report.geomean.toFixed(3)} times Gloo's speed (geometric mean over the table; above 1 is faster)`);
  }
  if (options.json) console.log(JSON.stringify(report));
});
