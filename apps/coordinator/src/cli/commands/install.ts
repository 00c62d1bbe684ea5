import type { Command } from '../command.ts';
import { type InstallChoice, runInstaller } from '@circlet/tensorflow/install';

export const command: Command<InstallChoice> = {
  group: 'Prepare and examine',
  summary: 'Download or choose TensorFlow’s libraries',
  description:
    'Installs TensorFlow’s libraries into the user’s cache. Where pip exists, its settings apply; elsewhere the index, proxy and certificates of pip.conf and the PIP_ variables do. Other commands do this on first use, so you need it only to choose a build or to prepare a machine. A choice holds until the next one. XDG_CACHE_HOME moves the cache, and CIRCLET_TENSORFLOW_DIR names a folder of libraries for a single run.',
  flags: [
    { name: 'flavour', value: 'cpu|gpu', help: 'Download this build, whatever hardware the machine has' },
    { name: 'from-python', help: 'Use the TensorFlow (2.16 or later) of the Python in $PYTHON, or of python3' },
    { name: 'dir', value: 'FOLDER', help: 'Use the libraries in this folder' },
    {
      name: 'download',
      help: 'Return to the build that suits the machine: gpu with an NVIDIA driver on x86-64, else cpu',
    },
  ],
  examples: [
    'install',
    '# On a login node without a GPU, for the GPU nodes that share its cache:',
    'install --flavour=gpu',
  ],
  run: (choice) => runInstaller(choice),
};
