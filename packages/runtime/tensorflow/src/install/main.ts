#!/usr/bin/env node
import { exitCodeOf, installForDevice, runInstaller } from './index.ts';

const HELP = `Installs TensorFlow's libraries into the user's cache, which all clones share. Does nothing if they are already there.

  npx nx run tensorflow:install                  download the build for this machine with pip
  npx nx run tensorflow:install --from-python    use the TensorFlow (2.16 or later) of the Python in $PYTHON or python3
  npx nx run tensorflow:install --dir=FOLDER     use the libraries in a folder
  npx nx run tensorflow:install --flavour=cpu    download the cpu (or gpu) build, whatever the hardware
  npx nx run tensorflow:install --download       return to the default: gpu with an NVIDIA driver on x86-64, else cpu

Your choice applies to all later runs and all clones. On a login node without a GPU, use --flavour=gpu to
prepare the GPU nodes that share its cache. Commands such as coordinator:launch install what their --device needs.

CIRCLET_TENSORFLOW_DIR names a folder for one run; nothing is installed then. XDG_CACHE_HOME moves the cache. pip's own
settings (index, proxy, certificates) apply.
`;

/** Parses `--name=value` and `--name`, which Nx passes as `--name=true`. */
function parse(args: readonly string[]): Map<string, string> {
  return new Map(
    args.map((arg) => [arg.replace(/=.*$/s, ''), arg.includes('=') ? arg.replace(/^[^=]*=/, '') : 'true']),
  );
}

const OPTIONS = ['--from-python', '--dir', '--download', '--flavour', '--help'];
const args = parse(process.argv.slice(2));
const unknown = [...args.keys()].filter((name) => !OPTIONS.includes(name));
if (process.argv[2] === '--') {
  // The flags of another command follow, of which only the last --device matters. Joining them with NUL lets one
  // pattern match both `--device=gpu` and `--device gpu`.
  const [, device = 'auto'] = [...process.argv.join('\0').matchAll(/\0--device[=\0]([^\0]*)/g)].at(-1) ?? [];
  process.exitCode = await exitCodeOf((signal) => installForDevice(device, signal));
} else if (unknown.length > 0) {
  process.stderr.write(`unknown option: ${unknown.join(' ')}\n\n${HELP}`);
  process.exitCode = 2;
} else if (args.has('--help')) {
  process.stdout.write(HELP);
} else {
  process.exitCode = await runInstaller({
    flavour: args.get('--flavour'),
    fromPython: args.has('--from-python'),
    dir: args.get('--dir'),
    download: args.has('--download'),
  });
}
