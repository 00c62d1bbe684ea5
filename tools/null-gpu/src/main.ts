import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { constants } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { nullGpuEnvironment, type NullGpuOptions } from './environment.ts';
import { NullGpuError } from './errors.ts';
import { installNullGpu } from './install.ts';
import { countEvents, formatCounts, peakBytes, readLogs } from './log.ts';

const HELP = `Runs a command on GPUs that copy memory and compute nothing.

  node tools/null-gpu/dist/main.js [OPTIONS] -- COMMAND [ARGUMENTS]

  --gpus=N                  Number of GPUs, from 0 to 16 (default 1)
  --memory=GIB[,GIB…]       Memory of all GPUs, or of each (default 80)
  --used-memory=MIB         Memory that other programs use on each GPU (default 0)
  --hidden-memory=MIB       Memory that is reported as free but cannot be allocated (default 0)
  --driver-only             Load NVIDIA's real libraries, as on a host that has only a driver
  --driver-version=VERSION  Version that the driver reports (default 580.65.06)
  --compute-capability=X.Y  Compute capability of all GPUs (default 9.0)
  --init-error=CODE         Make cuInit fail with this CUresult, for example 803
  --fastest-gpu=INDEX       GPU that CUDA enumerates first unless CUDA_DEVICE_ORDER is PCI_BUS_ID (default 0)
  --xla-defaults            Let XLA autotune and record CUDA graphs, as it does on a real GPU
  --log=FOLDER              Write each process's launches, copies and syncs there, and print their counts at the end

The first use downloads TensorFlow's GPU build (5 GB) and needs gcc. Without a command, it only installs.
`;

const FLAGS = {
  gpus: { type: 'string' },
  memory: { type: 'string' },
  'used-memory': { type: 'string' },
  'hidden-memory': { type: 'string' },
  'driver-only': { type: 'boolean' },
  'driver-version': { type: 'string' },
  'compute-capability': { type: 'string' },
  'init-error': { type: 'string' },
  'fastest-gpu': { type: 'string' },
  'xla-defaults': { type: 'boolean' },
  log: { type: 'string' },
  help: { type: 'boolean' },
} as const;

/** Sets up the environment of the simulated GPUs from the flags, and returns the exit code. */
async function main(): Promise<number> {
  const { values, positionals } = parseArgs({ options: FLAGS, allowPositionals: true });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const gpus = integer('gpus', values.gpus ?? '1', 16);
  const logFolder = values.log === undefined ? '' : resolve(values.log);
  const options: NullGpuOptions = {
    gpus,
    memoryGiB: (values.memory ?? '80').split(',').map((size) => integer('memory', size, 1024)),
    usedMiB: integer('used-memory', values['used-memory'] ?? '0', 2 ** 20),
    hiddenMiB: integer('hidden-memory', values['hidden-memory'] ?? '0', 2 ** 20),
    driverOnly: values['driver-only'] ?? false,
    driverVersion: version('driver-version', values['driver-version']),
    computeCapability: version('compute-capability', values['compute-capability']),
    initError: integer('init-error', values['init-error'] ?? '0', 999),
    fastestGpu: integer('fastest-gpu', values['fastest-gpu'] ?? '0', Math.max(gpus - 1, 0)),
    xlaDefaults: values['xla-defaults'] ?? false,
    logFolder,
  };
  const environment = nullGpuEnvironment(installNullGpu(), options);
  const [command, ...args] = positionals;
  if (command === undefined) return 0;
  if (logFolder === '') return run(command, args, environment);

  mkdirSync(logFolder, { recursive: true });
  const exitCode = await run(command, args, environment);
  for (const log of readLogs(logFolder)) {
    process.stderr.write(
      `process ${log.pid} on GPU ${log.gpus.join(', ')}: ${formatCounts(countEvents(log.events))}, ` +
        `peak memory ${(peakBytes(log.events) / 1e9).toFixed(1)} GB\n`,
    );
  }
  return exitCode;
}

/** Returns the command's exit code as a shell would. */
function run(command: string, args: readonly string[], environment: Record<string, string>): Promise<number> {
  const child = spawn(command, args, { env: { ...process.env, ...environment }, stdio: 'inherit' });
  // The terminal sends Ctrl-C to the command too. This process waits until the command has dealt with it.
  process.on('SIGINT', () => undefined);
  process.on('SIGTERM', () => child.kill('SIGTERM'));
  return new Promise((resolve, reject) => {
    child.once('error', (error) => reject(new NullGpuError(`'${command}' cannot be started: ${error.message}`)));
    child.once('exit', (code, signal) => resolve(signal === null ? (code ?? 1) : 128 + constants.signals[signal]));
  });
}

function integer(flag: string, text: string, max: number): number {
  if (/^\d+$/.test(text) && Number(text) <= max) return Number(text);
  throw new NullGpuError(`Expected an integer from 0 to ${max} for --${flag}, got '${text}'.`);
}

/** Returns an empty string, which means the default, for a flag that was not given. */
function version(flag: string, text: string | undefined): string {
  if (text === undefined || /^\d+(\.\d+)+$/.test(text)) return text ?? '';
  throw new NullGpuError(`Expected numbers separated by dots for --${flag}, got '${text}'.`);
}

try {
  process.exitCode = await main();
} catch (error) {
  const isBadFlag = (error as NodeJS.ErrnoException).code?.startsWith('ERR_PARSE_ARGS') === true;
  if (!isBadFlag && !(error instanceof NullGpuError)) throw error;
  process.stderr.write(`${(error as Error).message}\n${isBadFlag ? `\n${HELP}` : ''}`);
  process.exitCode = 2;
}
