import { onStopSignals } from '@circlet/common';
import { forwardSignal, OWN_GROUP } from '@circlet/common/system';
import { chooseGpus, gpuEnvironment } from '@circlet/tensorflow/hardware';
import { JOIN_FLAGS, superviseWorker, type TaskOptions } from '@circlet/worker/tasks';
import type { Command } from '../command.ts';
import { integer } from '../shared-flags.ts';
import { ensureTensorflow } from '../../cluster/processes/ensure-tensorflow.ts';
import { exitWithRunner } from '../../cluster/processes/stop-requests.ts';
import { startWorker } from '../../cluster/processes/worker-program.ts';
import { threadsOf } from '../../cluster/settings/defaults.ts';
import { deviceChoice, MAX_WORKERS, wholeNumber } from '../../cluster/settings/parse-values.ts';

type JoinOptions = TaskOptions<'join'> & { readonly workers?: number };

export const command: Command<JoinOptions> = {
  group: 'Train',
  summary: 'Add this host to a run that serve coordinates',
  description:
    'Starts one worker for each GPU of this host, for a run that the command serve coordinates. SIGTERM or Ctrl-C lets them leave without a lost step.',
  flags: [
    ...JOIN_FLAGS,
    {
      name: 'workers',
      value: 'N',
      help: 'Number of workers to start; default: one for each GPU, or 1 on a CPU',
      parse: integer(1, MAX_WORKERS),
    },
  ],
  examples: ['join --coordinator=tcp://10.0.0.1:7000 --token-file=join.token'],
  run: join,
};

async function join({ workers, ...flags }: JoinOptions): Promise<number> {
  const { gpus, dead = [] } = await chooseGpus(deviceChoice(flags.device), process.env);
  const count = workers ?? Math.max(1, gpus.length + dead.length);
  const hostGpus = [...gpus.map(({ id }) => id), ...dead];
  const firstPort = wholeNumber('--metrics-port', flags.metricsPort, 0, 65_536 - count);
  // A worker on a GPU works out its own share of the cores.
  const sharedThreads = gpus.length === 0 && count > 1 ? threadsOf(null, undefined, count).value : undefined;
  await ensureTensorflow(flags.device);
  const children = Array.from({ length: count }, (_, index) => {
    // With port 0, each worker picks a free one.
    const metricsPort = firstPort === 0 ? 0 : firstPort + index;
    // The worker of a dead GPU only tells the run not to wait for it. Each of the others claims a free GPU.
    const deadGpu = dead[index - gpus.length];
    const env = { ...process.env, ...(deadGpu !== undefined && gpuEnvironment(deadGpu)) };
    const own = { threads: flags.threads ?? sharedThreads, metricsPort, ...(deadGpu !== undefined && { hostGpus }) };
    // In a process group of its own, a worker gets the terminal's Ctrl-C only once. The IPC channel ends it when this process is killed.
    return startWorker(
      'join',
      { ...flags, ...own, localRank: index },
      { env, stdio: ['ignore', 'inherit', 'inherit', 'ipc'], ...OWN_GROUP },
    );
  });
  exitWithRunner();
  onStopSignals((signal) => children.forEach((child) => forwardSignal(child, signal)));
  return Math.max(...(await Promise.all(children.map(superviseWorker))));
}
