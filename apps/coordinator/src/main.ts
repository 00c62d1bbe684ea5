#!/usr/bin/env node
import { CIRCLET_VERSION, errorText, EXIT, resetSignals } from '@circlet/common';
import { assertNode, withSourceStack } from '@circlet/common/internal';
import { fitAddressSpace, withLimits } from '@circlet/common/system';
import { parseOptions, parserOf } from './cli/command.ts';
import { recordResumeCommand } from './cli/record-resume-command.ts';
import { loadCommand } from './cli/commands.ts';
import { OVER_SSH } from './cluster/launchers/ssh/messages.ts';
import { exitCodeOf } from './errors.ts';
import { acceptCaches } from './cluster/processes/moved-caches.ts';
import { runBehindCell } from './cluster/processes/notebook-cell.ts';

const TRAINING_COMMANDS = ['train', 'launch', 'serve'];
/** These commands open ZeroMQ's sockets. Those that run a model ask for Node when they get TensorFlow. */
const SOCKET_COMMANDS = [...TRAINING_COMMANDS, 'join', 'take-over', 'doctor', 'chaos'];

fitAddressSpace();
resetSignals();
// The reader of the output may be gone (npx was killed, or a pipe closed). The run still reaches its orderly end.
process.stdout.on('error', () => undefined);
process.stderr.on('error', () => undefined);
process.on('uncaughtExceptionMonitor', (error) => {
  withSourceStack(error);
  const explained = withLimits(String(error));
  if (explained !== String(error)) process.stderr.write(`${explained}\n`);
});

async function main([name = 'help', ...args]: readonly string[]): Promise<number> {
  if (process.env[OVER_SSH] === 'relay') return (await import('./cluster/launchers/ssh/relay.ts')).runRelay();
  const has = (...flags: string[]): boolean => [name, ...args].some((arg) => flags.includes(arg));
  if (has('--version', '-V')) {
    process.stdout.write(`${CIRCLET_VERSION}\n`);
    return EXIT.OK;
  }
  if (name === 'help' || has('--help', '-h')) {
    const { printHelp } = await import('./cli/commands/help.ts');
    await printHelp((name === 'help' ? args : [name]).filter((arg) => !arg.startsWith('-')));
    return EXIT.OK;
  }
  if (SOCKET_COMMANDS.includes(name) && !has('--check')) assertNode(`circlet ${name}`);
  const codeInCell = await runBehindCell([...TRAINING_COMMANDS, 'join', 'take-over'].includes(name));
  if (codeInCell !== null) return codeInCell;
  for (const note of acceptCaches(process.env)) process.stderr.write(`${note}\n`);
  const command = await loadCommand(name);
  const parser = parserOf(name, command);
  const options = parseOptions<never>(parser, command, args);
  if (TRAINING_COMMANDS.includes(name)) recordResumeCommand(name, command, await loadCommand('launch'), parser);
  return command.run(options, parser.args);
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  process.stderr.write(`${withLimits(errorText(error))}\n`);
  process.exitCode = exitCodeOf(error);
}
