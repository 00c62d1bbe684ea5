import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { cacheFolder } from '@circlet/common';
import { sha256OfFile } from '@circlet/common/internal';
import { abandonedDrafts, acquireLock, keepAlive, ownerTag } from '@circlet/common/shared-cache';
import { renameSync } from '@circlet/common/system';
import { InstallError } from '../errors.ts';
import { checkSpace, diskFull, isFull, makeWritable, NEEDED_BYTES } from './disk.ts';
import { downloadPinnedWheel, packageIndex } from './download.ts';
import { pipSettings } from './pip-settings.ts';
import {
  COMPLETE_MARK,
  hasLibraries,
  installDirectory,
  isInstalled,
  libraryDirectory,
  TENSORFLOW_VERSION,
  WINDOWS_LIBRARY,
} from './location.ts';
import { downloadWheel, findPython } from './pip.ts';
import { chooseWheel, type Machine, type WheelChoice } from './platform.ts';
import { unpackWheel } from './unpack.ts';
import { PINNED_WHEELS, pinnedWheel, type WheelChecksums } from './wheels.ts';
import { findWindowsPython, type WindowsPython } from './windows-python.ts';

export interface InstallOptions {
  readonly machine: Machine;
  readonly report: InstallReporter;
  /** The cache folder. Default: Circlet's folder in the user's cache. */
  readonly cache?: string;
  /** The free disk space that is required. The default depends on the build. */
  readonly neededBytes?: number;
  /** The wheels to install, with their checksums. Default: TensorFlow's and CUDA's. */
  readonly wheels?: WheelChecksums;
  /** Aborts the installation, and removes its partial files. */
  readonly signal?: AbortSignal;
}

export interface InstallReporter {
  /** Prints a line when a phase begins or ends. */
  line(text: string): void;
  /** Reports the progress of a download or an extraction. `total` is null while it is unknown. */
  progress(what: string, bytes: number, total: number | null): void;
}

/**
 * Installs TensorFlow's libraries into the user's cache, unless they are there. The installation is atomic: the files
 * are unpacked into a private folder, which is then renamed. Of several hosts that share the cache, one installs.
 *
 * @returns The folder with the libraries.
 * @throws InstallError
 */
export async function installTensorflow(options: InstallOptions): Promise<string> {
  const { machine, report, cache = cacheFolder(), signal } = options;
  const choice = chooseWheel(machine);
  const installation = installDirectory(choice.flavour, cache);
  if (isInstalled(installation)) {
    return libraryDirectory(installation);
  }
  // `windowsPython` has the DLL that TensorFlow links to on Windows. `python` runs pip, and is null without pip.
  const windowsPython = machine.platform === 'win32' ? findWindowsPython() : null;
  const python = windowsPython === null ? await findPython() : windowsPython.withPip;
  // `packageIndex` throws if pip's settings forbid a download. It is called here to fail before anything is created.
  if (python === null) packageIndex(pipSettings(process.env));
  const parent = dirname(installation);
  makeWritable(parent);
  // A draft is the work folder of any installer. Those of installers that died are removed.
  const draftPrefix = `.${basename(installation)}-`;
  const workFolder = join(parent, draftPrefix + ownerTag());
  const removeLeftovers = async (): Promise<void> => {
    for (const draft of await abandonedDrafts(parent, draftPrefix)) rmSync(draft, { recursive: true, force: true });
  };
  try {
    const onWait = (holder: string): void => report.line(`${holder} is installing TensorFlow; waiting for it`);
    await using _lock = await acquireLock(`${installation}.lock`, { onWait, signal });
    if (isInstalled(installation)) return libraryDirectory(installation);
    await removeLeftovers();
    checkSpace(parent, options.neededBytes ?? NEEDED_BYTES[windowsPython === null ? choice.flavour : 'windows']);
    mkdirSync(workFolder);
    using _heartbeat = keepAlive(workFolder);
    report.line(
      `installing TensorFlow ${TENSORFLOW_VERSION} (${choice.flavour}) into ${parent}; this is needed only once`,
    );
    await downloadAndUnpack(workFolder, choice, python, windowsPython, options);
    // A damaged installation moves into the work folder, and is deleted with it.
    if (existsSync(installation) && !isInstalled(installation)) renameSync(installation, join(workFolder, 'damaged'));
    renameSync(join(workFolder, 'files'), installation);
    // The work folder of a dead installer on another host may have been too recent to count as abandoned at first.
    await removeLeftovers();
  } catch (cause) {
    signal?.throwIfAborted();
    // Another process may have finished first.
    if (!isInstalled(installation)) throw isFull(cause) ? diskFull(cause) : cause;
  } finally {
    rmSync(workFolder, { recursive: true, force: true });
  }
  report.line(`TensorFlow ${TENSORFLOW_VERSION} is installed in ${installation}`);
  return libraryDirectory(installation);
}

/** Builds the installation in the subfolder `files`, and writes the completion marker last. */
async function downloadAndUnpack(
  workFolder: string,
  choice: WheelChoice,
  python: string | null,
  windowsPython: WindowsPython | null,
  options: InstallOptions,
): Promise<void> {
  const { report, wheels = PINNED_WHEELS } = options;
  const { platforms } = choice;
  const signalOption = options.signal === undefined ? {} : { signal: options.signal };
  const files = join(workFolder, 'files');
  const installWheel = async (requested: string, wanted: (path: string) => boolean): Promise<void> => {
    const directory = mkdtempSync(join(workFolder, 'wheel-'));
    const pinned = pinnedWheel(wheels, requested, platforms, windowsPython?.version);
    if (pinned === null) throw new InstallError(`no checksum of ${requested} is known`, 'update Circlet');
    const requirement = `${pinned.project}==${pinned.version}`;
    const onBytes = (bytes: number, total: number | null): void =>
      report.progress(`downloading ${requirement}`, bytes, total);
    const request = {
      requirement,
      platforms,
      pythonVersion: windowsPython?.version,
      directory,
      onBytes,
      ...signalOption,
    };
    const wheel = await (python === null
      ? downloadPinnedWheel(pinned, request)
      : downloadWheel({ python, ...request }));
    const sha256 = await sha256OfFile(wheel);
    if (sha256 !== pinned.sha256) {
      throw new InstallError(
        `the download of ${requirement} has the SHA-256 ${sha256}, expected ${pinned.sha256} of ${pinned.file}`,
        'try again, or name another index in PIP_INDEX_URL',
        { fault: 'damaged' },
      );
    }
    await unpackWheel({
      wheel,
      directory: files,
      wanted,
      onBytes: (bytes, total) => report.progress(`unpacking ${requirement}`, bytes, total),
      ...signalOption,
    });
    // Each wheel is removed before the next download, to save disk space.
    rmSync(directory, { recursive: true });
  };
  await installWheel(`${choice.name}==${TENSORFLOW_VERSION}`, isLibraryOrLicence);
  if (!hasLibraries(libraryDirectory(files))) {
    throw new InstallError(
      `the wheel of ${choice.name} ${TENSORFLOW_VERSION} has no libtensorflow_cc`,
      'use another pip index',
    );
  }
  // With its own copy of Python's DLL, the installation outlasts an update of Python.
  for (const library of windowsPython?.libraries ?? []) {
    writeFileSync(join(libraryDirectory(files), dirname(WINDOWS_LIBRARY), basename(library)), readFileSync(library));
  }
  if (choice.flavour === 'gpu') {
    // The GPU library finds CUDA through its run path ../nvidia/*/lib, so the wheels' layout is kept.
    for (const requirement of cudaRequirements(readMetadata(files))) {
      await installWheel(requirement, (path) => isCudaFile(path) || isLicence(path));
    }
  }
  writeFileSync(join(files, COMPLETE_MARK), `${choice.name} ${TENSORFLOW_VERSION}\n`);
}

function isLibraryOrLicence(path: string): boolean {
  return (
    /^tensorflow\/libtensorflow_(cc|framework)\.[^/]*$/.test(path) ||
    /^[^/]+\.dist-info\/METADATA$/.test(path) ||
    path === `tensorflow/${WINDOWS_LIBRARY}` ||
    isLicence(path)
  );
}

function isLicence(path: string): boolean {
  return /^(tensorflow|[^/]+\.dist-info)\/(.*\/)?(LICEN[CS]E|COPYING|NOTICE|THIRD_PARTY_NOTICES)[^/]*$/i.test(path);
}

/** Whether a file is one of CUDA's shared libraries, or a tool that XLA compiles with. */
function isCudaFile(path: string): boolean {
  return /^nvidia\/[^/]+\/lib\//.test(path) || /^nvidia\/cuda_nvcc\/(bin|nvvm)\//.test(path);
}

function readMetadata(files: string): string {
  const info = (readdirSync(files) as string[]).find(
    (folder) => folder.startsWith('tensorflow') && folder.endsWith('.dist-info'),
  );
  return info === undefined ? '' : readFileSync(join(files, info, 'METADATA'), 'utf8');
}

/**
 * Lists the requirements of the extra `and-cuda` in a wheel's metadata, like `nvidia-cudnn-cu12<10.0,>=9.10.2.21`.
 * It leaves out NVSHMEM, which takes 1 GB and serves only XLA's own collectives.
 */
export function cudaRequirements(metadata: string): string[] {
  return metadata.split('\n').flatMap((line) => {
    const [requirement = '', ...conditions] = line.split(';');
    const [, name] = /^Requires-Dist:\s*(nvidia-(?!nvshmem).+)$/.exec(requirement) ?? [];
    const isForCuda = /\bextra\s*==\s*["']and-cuda["']/.test(conditions.join(';'));
    return name !== undefined && isForCuda ? [name.replaceAll(/[()\s]/g, '')] : [];
  });
}
