import { UsageError } from '@circlet/common';
import { LOAD_MODEL_FLAGS, type TaskOptions } from '@circlet/worker/tasks';
import { parseOptions, parserOf } from './cli/command.ts';
import { loadCommand } from './cli/commands.ts';

/**
 * Checks the options that a library caller has `given` against a CLI command's flags, and fills in the defaults.
 *
 * @param args - Further flags, as they would be typed.
 * @throws UsageError, WorkerUsageError
 */
export async function resolveOptions<Options>(
  name: string,
  given: object,
  args: readonly string[] = [],
): Promise<Options> {
  const command = await loadCommand(name);
  const parser = parserOf(name, command);
  const options = parseOptions<Options>(parser, command, args, given);
  if (parser.args.length === 0) return options;
  throw new UsageError(`${name}: expected only flags in 'flags', got '${parser.args[0]}'. Pass it as an option.`);
}

/** Checks the options of the library's `loadModel`, which has no command. @throws UsageError, WorkerUsageError */
export function loadModelOptions(given: object): TaskOptions<'model'> {
  const command = { flags: LOAD_MODEL_FLAGS };
  return parseOptions(parserOf('loadModel', command), command, [], given);
}
