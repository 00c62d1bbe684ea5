import { once } from 'node:events';
import { EXIT } from '@circlet/common';
import { chooseGpus } from '@circlet/tensorflow/hardware';
import type { Command } from '../cli/command.ts';
import { threadsOf } from '../settings/defaults.ts';
import { deviceChoice, MOST_WORKERS, wholeNumber } from '../settings/parse-values.ts';
import { DEVICE, METRICS_ACCESS_FLAGS, PLUGIN } from '../cli/shared-flags.ts';
import { ensureTensorflow } from '../processes/ensure-tensorflow.ts';
import { SIGNALS, spawnWorker } from '../processes/worker-program.ts';

interface JoinFlags {
  readonly plugin?: readonly string[];
  readonly device: string;
  readonly workers?: string;
  readonly threads?: string;
  readonly metricsPort: string;
}

export const command: Command<JoinFlags> = {
  group: 'Train',
  summary: 'Add this host to a run that serve coordinates',
  description:
    'Starts one worker for each GPU of this host, for a run that the command serve coordinates. SIGTERM or Ctrl-C lets them leave without a lost step.',
  flags: [
    {
      name: 'coordinator',
      value: 'tcp://HOST:PORT',
      help: 'Address of the coordinator, as serve prints it',
      isRequired: true,
    },
    { name: 'token-file', value: 'FILE', help: 'File with the join token; default: the variable CIRCLET_TOKEN' },
    {
      name: 'host',
      value: 'ADDRESS',
      help: 'Address at which other workers reach this host; default: that of its route to the coordinator',
    },
    { name: 'workers', value: 'N', help: 'Number of workers to start; default: one for each GPU, or 1 on a CPU' },
    { name: 'data', value: 'PATH', help: 'Location of the data on this host; default: the recipe’s' },
    {
      name: 'threads',
      value: 'N',
      help: 'CPU threads of each worker; default: the recipe’s, else all cores or one GPU’s share of them',
    },
    { ...DEVICE, help: 'Device to compute on; auto claims a visible GPU that no other worker of this host has' },
    {
      name: 'decoders',
      value: 'N',
      help: 'Image-decoding processes; default: the recipe’s, else 1 on the CPU and up to 8 on a GPU',
    },
    {
      name: 'patience',
      value: 'SECONDS',
      help: 'Time to wait for the token file, and then for the coordinator',
      default: '10',
    },
    {
      name: 'metrics-port',
      value: 'PORT',
      help: 'Port of the first worker’s /metrics, which the others count up from; 0 picks free ones',
      default: '0',
    },
    PLUGIN,
    ...METRICS_ACCESS_FLAGS,
  ],
  examples: ['join --coordinator=tcp://10.0.0.1:7000 --token-file=join.token'],
  run: join,
};

async function join({ workers, ...flags }: JoinFlags): Promise<number> {
  const { gpus } = await chooseGpus(deviceChoice(flags.device), process.env);
  const count = workers === undefined ? Math.max(1, gpus.length) : wholeNumber('--workers', workers, 1, MOST_WORKERS);
  const firstPort = wholeNumber('--metrics-port', flags.metricsPort, 0, 65_536 - count);
  // A worker on a GPU works out its own share of the cores.
  const sharedThreads = gpus.length === 0 && count > 1 ? String(threadsOf(null, undefined, count).value) : undefined;
  await ensureTensorflow(flags.device);
  const children = Array.from({ length: count }, (_, index) => {
    const own = { threads: flags.threads ?? sharedThreads, metricsPort: String(firstPort && firstPort + index) };
    // In a process group of its own, a worker gets the terminal's Ctrl-C only once. The IPC channel ends it when this process is killed.
    return spawnWorker(
      'join',
      { ...flags, ...own },
      { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], detached: true },
    );
  });
  SIGNALS.forEach((signal) => process.on(signal, () => children.forEach((child) => child.kill(signal))));
  const codes = await Promise.all(children.map(async (child) => (await once(child, 'exit'))[0] as number | null));
  return Math.max(...codes.map((code) => code ?? EXIT.FAILURE));
}
