#!/usr/bin/env node
// This entry point runs one task, such as training or evaluating, which argv or the parent process names.
import { once } from 'node:events';
import { errorText, EXIT, resetSignals, startCrashRecord } from '@circlet/common';
import { withSourceStack } from '@circlet/common/internal';
import { fitAddressSpace, withLimits } from '@circlet/common/system';
import { enlargeNativeStacks } from '@circlet/tensorflow/hardware';
import { CommanderError } from 'commander';
import { isUserError } from './errors.ts';
import { runCommandLine } from './tasks/command-line.ts';
import { AWAIT_REQUEST, sentError, type TaskReply, type TaskRequest } from './tasks/messages.ts';
import { endWithParent, runTask } from './tasks/run-task.ts';
import { hasLargePool, runWithLargePool } from './thread-pool.ts';

resetSignals();
startCrashRecord();
enlargeNativeStacks();
fitAddressSpace();
process.on('uncaughtExceptionMonitor', withSourceStack);
process.on('disconnect', endWithParent);
// A closed terminal or pipe must not end the worker.
process.stdout.on('error', () => undefined);
process.stderr.on('error', () => undefined);

const exitCodeOf = (error: unknown): number => (isUserError(error) ? EXIT.USAGE : EXIT.FAILURE);

/** Runs a task that reports only through its output and its exit code. */
async function run(request: TaskRequest): Promise<void> {
  const result = await runTask(request, () => undefined);
  if (typeof result === 'number') process.exitCode = result;
}

async function answerRequest(): Promise<void> {
  if (!process.connected) return endWithParent();
  const [request] = (await once(process, 'message')) as [TaskRequest];
  // A training worker reports over its own socket to the run's coordinator, so it sends its parent no replies.
  if (request.name === 'join') return run(request);
  const send = (reply: TaskReply): Promise<unknown> => new Promise((sent) => process.send?.(reply, sent));
  try {
    await send({
      kind: 'result',
      result: await runTask(request, (progress) => void send({ kind: 'progress', progress })),
    });
  } catch (error) {
    process.exitCode = exitCodeOf(error);
    await send({ kind: 'error', error: { ...sentError(error), exitCode: process.exitCode } });
  }
}

try {
  // A parent process appends this flag when it sends the task over IPC instead of as arguments.
  if (process.argv.at(-1) === AWAIT_REQUEST) await answerRequest();
  // TensorFlow's blocking calls need a large libuv thread pool. Without one, the program starts itself again with it.
  else if (hasLargePool(process.env)) await runCommandLine(process.argv, run);
  else process.exitCode = await runWithLargePool(process);
} catch (error) {
  if (error instanceof CommanderError) {
    process.exitCode = error.exitCode === 0 ? EXIT.OK : EXIT.USAGE;
  } else {
    process.stderr.write(`${withLimits(errorText(error))}\n`);
    process.exitCode = exitCodeOf(error);
  }
}
// TensorFlow's threads and idle sockets would keep the process alive.
process.exit();
