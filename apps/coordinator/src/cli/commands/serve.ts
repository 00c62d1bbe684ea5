import { section } from '@circlet/common';
import type { Command } from '../command.ts';
import type { LaunchFlags } from '../../operations/resolve-launch.ts';
import { launch } from '../../operations/launch.ts';
import { PORT_RANGE } from '../shared-flags.ts';
import { command as launchCommand, COMMON_FLAGS, MULTI_NODE } from './launch.ts';

/** These flags of `launch` mean something else here, because `serve` starts no workers and ignores its host's GPUs. */
const OWN_HELP: Readonly<Record<string, string>> = {
  workers: 'Number of workers to wait for, on all hosts; default: 2, or the resumed run’s',
  'skip-embeddings': 'Has no effect, because serve leaves the plots of embeddings to the command report',
  'tensorflow-log': 'Has no effect, because serve starts no workers',
};

export const command: Command<LaunchFlags> = {
  group: 'Train',
  summary: 'Coordinate the training of workers on other hosts',
  description:
    'Trains with workers that you start yourself, on any number of hosts. Each host runs the command join and needs the join token.',
  flags: [
    ...section(COMMON_FLAGS, [
      {
        name: 'bind',
        value: 'tcp://HOST:PORT',
        help: 'Address at which workers reach the coordinator; the port * picks a free one',
        isRequired: true,
      },
      {
        name: 'token-file',
        value: 'FILE',
        help: 'File that holds the join token during the run; default: a file in ~/.circlet',
      },
      PORT_RANGE,
    ]),
    ...launchCommand.flags
      .filter((flag) => flag.name !== 'hosts' && flag.section !== MULTI_NODE)
      .map((flag) => ({ ...flag, help: OWN_HELP[flag.name] ?? flag.help })),
  ],
  examples: [
    'serve --bind=tcp://10.0.0.1:7000 --workers=4 --recipe=face-r100 --data=PATH --validate-on=lfw.bin',
    '# On each host:',
    'join --coordinator=tcp://10.0.0.1:7000 --token-file=join.token',
  ],
  run: (flags) => launch(flags, 'serve'),
};
