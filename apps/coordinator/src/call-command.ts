import { UsageError } from '@circlet/common';
import type { Caller } from './caller.ts';
import { parserOf } from './cli/command.ts';
import { loadCommand } from './commands.ts';
import { argumentsOf } from './processes/worker-program.ts';

/**
 * Runs a command for a program, through the same parser and function as on the command line.
 *
 * @param flags - The flags in camel case. An array repeats its flag.
 * @param args - Further arguments, as they would be typed.
 */
export async function callCommand(name: string, flags: object, args: readonly string[], caller: Caller): Promise<void> {
  caller.signal.throwIfAborted();
  const command = await loadCommand(name);
  const parser = parserOf(name, command).configureOutput({ writeErr: () => undefined });
  try {
    parser.parse([...argumentsOf(flags), ...args], { from: 'user' });
  } catch (cause) {
    throw new UsageError(`${name}: ${(cause as Error).message.replace(/^error: /, '')}`, { cause });
  }
  await command.run(parser.opts() as never, parser.args, caller);
}
