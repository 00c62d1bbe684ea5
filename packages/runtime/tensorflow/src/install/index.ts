import { errorText } from '@circlet/common';
import { assertNode, isPassingFault } from '@circlet/common/internal';
import { PYTHON_PROGRAM } from '@circlet/common/system';
import { DeviceError, TensorFlowError } from '../errors.ts';
import { chooseGpus, isDeviceChoice } from '../hardware/gpus.ts';
import { installedGpus } from '../hardware/nvidia-smi.ts';
import { installTensorflow } from './install.ts';
import { type Flavour, installDirectory, isInstalled, locateRuntime, readChoice, writeChoice } from './location.ts';
import { probeMachine, withFlavour } from './platform.ts';
import { progressReporter } from './progress.ts';
import { findPythonTensorflow } from './python-tensorflow.ts';

/** The flags of `circlet install`, which choose TensorFlow's libraries. Without any, the previous choice applies. */
export interface InstallChoice {
  /** The build to download: `cpu` or `gpu`. */
  readonly flavour?: string | undefined;
  /** Uses the TensorFlow that Python has installed. `dir` names a folder with the libraries instead. */
  readonly fromPython?: boolean | undefined;
  readonly dir?: string | undefined;
  /** Forgets the stored choice, and downloads the build that fits this machine. */
  readonly download?: boolean | undefined;
}

/** Stores a choice and installs what it needs. Returns the exit code: 0, 1 if the download fails, 2 for a wrong choice, or 130 if interrupted. */
export function runInstaller(choice: InstallChoice): Promise<number> {
  return exitCodeOf((signal) => installChoice(choice, signal));
}

/** Runs an installation that Ctrl-C interrupts cleanly, prints why it failed, and returns the exit code. */
export async function exitCodeOf(install: (signal: AbortSignal) => Promise<void>): Promise<number> {
  const interrupted = new AbortController();
  const interrupt = (): void => interrupted.abort();
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    await install(interrupted.signal);
    return 0;
  } catch (error) {
    if (!interrupted.signal.aborted && !(error instanceof TensorFlowError)) throw error;
    process.stderr.write(`${interrupted.signal.aborted ? 'interrupted; nothing was left behind' : errorText(error)}\n`);
    if (interrupted.signal.aborted) return 130;
    return isPassingFault(error) ? 1 : 2;
  } finally {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  }
}

/** Stores the user's choice of a TensorFlow build, and downloads that build if it is missing. */
async function installChoice(choice: InstallChoice, signal: AbortSignal): Promise<void> {
  const report = progressReporter(process.stdout);
  const machine = probeMachine();
  const { flavour } = choice;
  if (flavour !== undefined && flavour !== 'cpu' && flavour !== 'gpu') {
    throw new DeviceError(`--flavour: expected cpu or gpu, got '${flavour}'`);
  }
  const directory =
    choice.fromPython === true ? await findPythonTensorflow(process.env['PYTHON'] || PYTHON_PROGRAM) : choice.dir;
  if (directory !== undefined) {
    writeChoice({ directory });
  } else if (flavour !== undefined) {
    withFlavour(machine, flavour); // This throws for a flavour that does not exist, before the choice is stored.
    writeChoice({ flavour });
  } else if (choice.download === true) {
    writeChoice(null);
  }
  const download = downloadChoice();
  if (download !== null) {
    // A host whose NVIDIA driver is failing still gets the GPU build.
    const hasGpus = async (): Promise<boolean> => (await installedGpus(process.env).catch(() => [])).length > 0;
    const nvidiaDriver = download.flavour === undefined && (machine.nvidiaDriver || (await hasGpus()));
    await installTensorflow({ machine: withFlavour({ ...machine, nvidiaDriver }, download.flavour), report, signal });
  }
  const located = locateRuntime();
  if (directory !== undefined) {
    report.line(`TensorFlow is used from ${located.directory}`);
  }
}

/**
 * Installs what a command such as `launch` needs for its `--device`, unless it is there. Progress goes to standard error.
 * If the device is misspelt or unavailable, nothing is installed, and the command itself reports the fault.
 */
export async function installForDevice(device: string, signal: AbortSignal): Promise<void> {
  assertNode('Running a model');
  const download = downloadChoice();
  if (download === null || !isDeviceChoice(device) || isInstalled(installDirectory(download.flavour ?? 'gpu'))) return;
  const selection = await chooseGpus(device, process.env).catch((error: unknown) => {
    if (error instanceof DeviceError) return null;
    throw error;
  });
  if (selection === null) return;
  const needsGpu = selection.gpus.length > 0;
  if (!needsGpu && (['cpu', 'gpu'] as const).some((flavour) => isInstalled(installDirectory(flavour)))) return;
  const machine = withFlavour({ ...probeMachine(), nvidiaDriver: needsGpu }, needsGpu ? download.flavour : 'cpu');
  await installTensorflow({ machine, report: progressReporter(process.stderr), signal });
}

/** Returns the flavour that the user chose, if any, or null if they named their own folder. */
function downloadChoice(): { readonly flavour?: Flavour } | null {
  const choice = readChoice() ?? {};
  return (process.env['CIRCLET_TENSORFLOW_DIR'] ?? '') !== '' || 'directory' in choice ? null : choice;
}
