import { getEventListeners } from 'node:events';
import { errorText, EXIT, onStopSignals, STOP_SIGNALS } from '@circlet/common';
import { isPassingFault } from '@circlet/common/internal';
import { withLimits } from '@circlet/common/system';
import { TensorFlowError } from '@circlet/tensorflow/hardware';
import { exitWithRunner } from '../cluster/processes/stop-requests.ts';
import { type TaskContext, TaskError } from '../cluster/processes/worker-program.ts';

/** Runs a worker process's operation as a CLI command: prints its lines, stops it on Ctrl-C, and returns the exit code. */
export async function taskCommand(operation: (context: TaskContext) => Promise<object | void>): Promise<number> {
  const stop = new AbortController();
  const onSignal = (): void => {
    // A step that does not listen to the signal, such as the download of a model, has nothing to clean up.
    if (!stop.signal.aborted && getEventListeners(stop.signal, 'abort').length === 0) process.exit(EXIT.INTERRUPTED);
    stop.abort();
  };
  exitWithRunner();
  const stopListening = onStopSignals(onSignal);
  try {
    await operation({ signal: stop.signal, onLine: (text) => process.stdout.write(`${text}\n`), sharesStderr: true });
    return EXIT.OK;
  } catch (error) {
    // Ctrl-C signals both processes, and the worker may die first. The error's `cause` is then the signal's name.
    if (stop.signal.aborted || STOP_SIGNALS.some((name) => name === (error as Error).cause)) return EXIT.INTERRUPTED;
    if (!(error instanceof TaskError || error instanceof TensorFlowError)) throw error;
    process.stderr.write(`${withLimits(errorText(error))}\n`);
    if (error instanceof TaskError) return error.exitCode;
    return isPassingFault(error) ? EXIT.FAILURE : EXIT.USAGE;
  } finally {
    stopListening();
  }
}
