import { processorHasBf16 } from '@circlet/tensorflow';
import { runBench } from '../command-line.ts';
import { assertHostsLinked } from '../links/linked-hosts.ts';
import { BF16_LEFT_OUT } from '../step/configuration.ts';
import { parseOptions, USAGE } from './options.ts';
import { timeTraining } from './table.ts';

await runBench(
  (args) => parseOptions(args, processorHasBf16()),
  USAGE,
  async (options) => {
    if (options.linkMegabits !== null) await assertHostsLinked();
    if (options.leavesBf16Out) console.log(BF16_LEFT_OUT);
    const report = await timeTraining(options);
    if (report.geomean !== null) {
      console.log(
        `${report.geomean.toFixed(3)} times the peer's speed (geometric mean over the table; above 1 is faster)`,
      );
    }
    if (options.json) console.log(JSON.stringify(report));
  },
);
