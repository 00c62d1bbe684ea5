import { CIRCLET_VERSION, expandArgument, type Flag, flagSyntax, typedOptions } from '@circlet/common';
import { Command, Option } from 'commander';
import {
  API_FLAGS,
  COMPARE_FLAGS,
  DEVICE,
  EMBED_FLAGS,
  EVALUATE_FLAGS,
  integer,
  MODEL,
  PLUGIN,
  SEARCH_FLAGS,
  TASK_THREADS,
} from '@circlet/inference/flags';
import { JOIN_FLAGS } from './join-flags.ts';
import type { TaskName, TaskRequest } from './messages.ts';

const OUT: Flag = { name: 'out', value: 'FILE', help: 'File to write', isRequired: true };

/** The excluded tasks answer a parent process, so they have no subcommand. */
const SUBCOMMANDS: Readonly<
  Record<
    Exclude<TaskName, 'model' | 'detector' | 'trial' | 'check-labels' | 'check-pairs' | 'try-model'>,
    readonly Flag[]
  >
> = {
  join: [
    ...JOIN_FLAGS,
    { name: 'slot', value: 'N', help: 'Index among the workers that a coordinator started', parse: integer(-1) },
    { name: 'peer-timeout-ms', value: 'MS', help: 'Peer timeout of the run, if it is known', parse: integer(1) },
    { name: 'supervised', help: 'Ignore signals, and end with the parent process' },
  ],
  evaluate: EVALUATE_FLAGS,
  embed: EMBED_FLAGS,
  search: SEARCH_FLAGS,
  compare: [
    ...['first', 'second'].map((name): Flag => ({ name, value: 'FILE', help: 'Image to compare', isRequired: true })),
    ...COMPARE_FLAGS,
  ],
  api: API_FLAGS,
  summarise: [MODEL, OUT, PLUGIN, TASK_THREADS, DEVICE],
  'gradient-maps': [OUT, TASK_THREADS, DEVICE],
};

/** Parses the worker's own command line, and passes a task's request to `run`. @throws CommanderError, WorkerUsageError */
export async function runCommandLine(
  argv: readonly string[],
  run: (request: TaskRequest) => Promise<void>,
): Promise<void> {
  const program = new Command('circlet-worker').version(CIRCLET_VERSION).exitOverride();
  for (const name of Object.keys(SUBCOMMANDS) as (keyof typeof SUBCOMMANDS)[]) {
    const flags = SUBCOMMANDS[name];
    const command = program
      .command(name)
      .action((values: Record<string, unknown>) => run({ name, options: typedOptions(flags, values) }));
    for (const flag of flags) {
      const option = new Option(flagSyntax(flag), flag.help).makeOptionMandatory(flag.isRequired ?? false);
      if (flag.isRepeatable === true) option.argParser((value, earlier: string[] = []) => [...earlier, value]);
      command.addOption(option.default(flag.default));
    }
  }
  // `circlet doctor` measures a host with these probes: tensorflow, memory, or training with its settings as JSON.
  program
    .command('probe <what> [settings]', { hidden: true })
    .action(async (what: string, settings?: string) => (await import('../probe/run.ts')).runProbe(what, settings));
  // A worker whose GPU TensorFlow has not found reads the reason from this log.
  program.command('tensorflow-log <directory>', { hidden: true }).action(async (directory: string) => {
    (await import('@circlet/tensorflow')).startRuntime({ directory, logLevel: 0 });
  });
  await program.parseAsync(argv.map(expandArgument));
}
