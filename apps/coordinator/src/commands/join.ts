import { once } from 'node:events';
import { EXIT } from '@circlet/common';
import type { Command } from '../cli/command.ts';
import { DEVICE, METRICS_ACCESS_FLAGS } from '../cli/shared-flags.ts';
import { ensureTensorflow } from '../cli/ensure-tensorflow.ts';
import { SIGNALS, spawnWorker } from '../cli/worker-program.ts';

export const command: Command<{ readonly device: string }> = {
  group: 'Train',
  summary: 'Add this host to a run that serve coordinates',
  description:
    'Starts a worker for a run that the command serve coordinates. Start one for each GPU of a host; each claims a GPU of its own.',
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
    { name: 'data', value: 'PATH', help: 'Location of the data on this host; default: the recipe’s' },
    {
      name: 'threads',
      value: 'N',
      help: 'CPU threads of the worker; default: the recipe’s, else all cores or one GPU’s share of them',
    },
    { ...DEVICE, help: 'Device to compute on; auto claims a visible GPU that no other worker of this host has' },
    {
      name: 'decoders',
      value: 'N',
      help: 'Image-decoding processes; default: the recipe’s, else 1 on the CPU and up to 8 on a GPU',
    },
    { name: 'patience', value: 'SECONDS', help: 'Time to wait for the coordinator', default: '10' },
    { name: 'metrics-port', value: 'PORT', help: 'Port of this worker’s /metrics; 0 picks a free one', default: '0' },
    ...METRICS_ACCESS_FLAGS,
  ],
  examples: ['join --coordinator=tcp://10.0.0.1:7000 --token-file=join.token'],
  run: join,
};

async function join(flags: { readonly device: string }): Promise<number> {
  await ensureTensorflow(flags.device);
  // The worker has a process group of its own, so that a terminal's Ctrl-C reaches it only once.
  const worker = spawnWorker('join', flags, { stdio: 'inherit', detached: true });
  SIGNALS.forEach((signal) => process.on(signal, () => worker.kill(signal)));
  const [code] = (await once(worker, 'exit')) as [number | null];
  return code ?? EXIT.FAILURE;
}
