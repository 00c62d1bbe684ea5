import { runBench } from '../command-line.ts';
import { assertHostsLinked } from '../links/linked-hosts.ts';
import { parseOptions, USAGE } from './options.ts';
import { timePredictions } from './table.ts';

await runBench(parseOptions, USAGE, async (options) => {
  await assertHostsLinked();
  const report = await timePredictions(options);
  if (options.json) console.log(JSON.stringify(report));
});
