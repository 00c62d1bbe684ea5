import { readFlags, runBench } from '../command-line.ts';
import { assertHostsLinked } from '../links/linked-hosts.ts';
import { type Cause, type LogLine, PART_OF, plantedRun } from './planted-run.ts';

const USAGE = `Plants one cause of slowness in a run on two simulated hosts, and compares the share of a step that the run reports for
it with the share that it really added, measured against a run without it. It needs root.

  --steps=N        steps of each run (60)
  --strengths=A,B  how strong each cause is (1,3)
  --sharded        shard the head`;

interface Options {
  readonly steps: number;
  readonly strengths: readonly number[];
  readonly flags: readonly string[];
}

function parse(args: readonly string[]): Options | null {
  const given = readFlags(args, { texts: ['steps', 'strengths'], switches: ['sharded'], usage: USAGE });
  if (given === null) return null;
  const flags = [`--set=head.sharded=${given.isSet('sharded')}`];
  const options = { steps: given.count('steps', 60), strengths: given.counts('strengths', [1, 3]), flags };
  given.mustBeRight();
  return options;
}

const stepsIn = (log: readonly LogLine[]): LogLine[] => log.filter(({ event }) => event === 'step');

/** Returns a step's duration by the times of the log's lines, which do not depend on the account, and the reported share. */
async function measure(cause: Cause, strength: number, { steps, flags }: Options): Promise<[number, number]> {
  const { log, stepTime } = await plantedRun({ cause, strength, flags, isDone: (all) => stepsIn(all).length >= steps });
  const times = stepsIn(log).map(({ time }) => Date.parse(time));
  const { computing, images, network, slowerWorker } = stepTime;
  const all = computing + images + network + slowerWorker;
  const share = (cause === 'none' ? all - computing : stepTime[PART_OF[cause]]) / all;
  return [((times.at(-1) ?? NaN) - (times[0] ?? NaN)) / (times.length - 1), share];
}

await runBench(parse, USAGE, async (options) => {
  await assertHostsLinked();
  const row = (...cells: readonly (string | number)[]): void =>
    console.log(cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(0) : cell).padStart(14)).join(''));
  row('cause', 'strength', 'step, ms', 'added, %', 'reported, %');
  for (const strength of options.strengths) {
    const [baseMs, allWaits] = await measure('none', strength, options);
    row('none', '', baseMs, '', 100 * allWaits);
    for (const cause of Object.keys(PART_OF) as Cause[]) {
      const [stepMs, share] = await measure(cause, strength, options);
      row(cause, strength, stepMs, 100 * (1 - baseMs / stepMs), 100 * share);
    }
  }
});
