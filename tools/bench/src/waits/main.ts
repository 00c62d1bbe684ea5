import { median } from '@circlet/common';
import { readFlags, runBench } from '../command-line.ts';
import { assertHostsLinked } from '../links/linked-hosts.ts';
import { type Cause, type LogLine, PART_OF, plantedRun } from './planted-run.ts';

const USAGE = `Plants one cause of slowness in a run on two simulated hosts, and compares the share of a step that the run reports for
it with the share that it really added, measured against runs without it. The runs take turns, because a machine's speed
drifts. It needs root.

  --steps=N        steps of each run (60)
  --rounds=N       runs of each cause, of which the medians are compared (3)
  --strengths=A,B  how strong each cause is (1,3)
  --sharded        shard the head`;

interface Options {
  readonly steps: number;
  readonly rounds: number;
  readonly strengths: readonly number[];
  readonly flags: readonly string[];
}

function parse(args: readonly string[]): Options | null {
  const given = readFlags(args, { texts: ['steps', 'rounds', 'strengths'], switches: ['sharded'], usage: USAGE });
  if (given === null) return null;
  const flags = [`--set=head.sharded=${given.isSet('sharded')}`];
  const [steps, rounds] = [given.count('steps', 60), given.count('rounds', 3)];
  const options = { steps, rounds, strengths: given.counts('strengths', [1, 3]), flags };
  given.mustBeRight();
  return options;
}

const stepsIn = (log: readonly LogLine[]): LogLine[] => log.filter(({ event }) => event === 'step');

interface Measurement {
  readonly cause: Cause;
  /** A step's duration by the times of the log's lines, which do not depend on the account. */
  readonly stepMs: number;
  /** The share that the run reports for the cause. Without a cause, it is that of all waits. */
  readonly share: number;
}

async function measure(cause: Cause, strength: number, { steps, flags }: Options): Promise<Measurement> {
  const { log, stepTime } = await plantedRun({ cause, strength, flags, isDone: (all) => stepsIn(all).length >= steps });
  const times = stepsIn(log).map(({ time }) => Date.parse(time));
  const { computing, images, network, slowerWorker } = stepTime;
  const all = computing + images + network + slowerWorker;
  const share = (cause === 'none' ? all - computing : stepTime[PART_OF[cause]]) / all;
  return { cause, stepMs: ((times.at(-1) ?? NaN) - (times[0] ?? NaN)) / (times.length - 1), share };
}

await runBench(parse, USAGE, async (options) => {
  await assertHostsLinked();
  const row = (...cells: readonly (string | number)[]): void =>
    console.log(cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(0) : cell).padStart(14)).join(''));
  const causes = ['none', ...Object.keys(PART_OF)] as Cause[];
  row('cause', 'strength', 'step, ms', 'range, ms', 'added, %', 'reported, %');
  for (const strength of options.strengths) {
    const runs: Measurement[] = [];
    for (let round = 0; round < options.rounds; round++)
      for (const cause of causes) runs.push(await measure(cause, strength, options));
    const valuesOf = (cause: Cause, key: 'stepMs' | 'share'): number[] =>
      runs.filter((run) => run.cause === cause).map((run) => run[key]);
    const baseMs = median(valuesOf('none', 'stepMs'));
    for (const cause of causes) {
      const stepsMs = valuesOf(cause, 'stepMs');
      const range = `${Math.min(...stepsMs).toFixed(0)} to ${Math.max(...stepsMs).toFixed(0)}`;
      const added = cause === 'none' ? '' : 100 * (1 - baseMs / median(stepsMs));
      row(cause, strength, median(stepsMs), range, added, 100 * median(valuesOf(cause, 'share')));
    }
  }
});
