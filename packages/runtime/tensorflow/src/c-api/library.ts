import { existsSync, readdirSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { messageOf, recordCall } from '@circlet/common';
import { discardNativeStderr, isWindows, pinLibrary, shareEnvironment } from '@circlet/common/system';
import koffi, { type LibraryHandle } from 'koffi';
import { RuntimeLoadError, TensorFlowError } from '../errors.ts';
import { WINDOWS_LIBRARY } from '../install/location.ts';
import { findWindowsPython } from '../install/windows-python.ts';
import { limitLog, type LogLevel } from './log-level.ts';
import { enlargeNativeStacks } from './native-stacks.ts';
import { withFilteredStderr } from './quiet-stderr.ts';
import { withRecordedCalls } from './recorded-calls.ts';
import { declareCApi, type CApi, type NativeFunction, type TypeSpec } from './declarations.ts';

/** The shared libraries of a TensorFlow wheel, which a process opens once. */
export interface LoadedLibrary {
  readonly api: CApi;
  /** The folder that holds the libraries. */
  readonly directory: string;
  /** The version that the library reports, such as `2.21.0`. */
  readonly version: string;
  /** Sets TensorFlow's own TF32 switch. It returns false if this build of TensorFlow does not export the switch. */
  readonly allowTf32: (isAllowed: boolean) => boolean;
}

/** These libraries are opened by name but are on no run path, so on a host with only a driver they must be open already. */
const UNFINDABLE_LIBRARIES = [
  // TensorFlow ignores all GPUs without it.
  'cusolver/lib/libcusolver.so.11',
  // cuDNN looks in `nvrtc/lib`, and otherwise offers none of the engines that it compiles at run time.
  'cuda_nvrtc/lib/libnvrtc.so.12',
];

/**
 * Opens TensorFlow's C API. The libraries are pinned before koffi loads them, because unloading TensorFlow at exit,
 * while its threads still run, crashes the process.
 *
 * @param directory - The folder with `libtensorflow_cc` and `libtensorflow_framework`.
 * @param logLevel - The level below which the C++ code prints nothing, from the moment it is loaded.
 * @throws RuntimeLoadError when a library is missing or cannot be opened
 */
export function openLibrary(directory: string, logLevel: LogLevel): LoadedLibrary {
  enlargeNativeStacks();
  try {
    shareEnvironment(); // On Windows, this copies `process.env` to the C library, where TensorFlow reads it.
    const libraries = isWindows ? openDll(directory, logLevel) : openSharedLibraries(directory, logLevel);
    const api = declareCApi((name, result, parameters) => resolveSymbol(libraries, name, result, parameters));
    // The reversed order searches libtensorflow_framework for the switch before libtensorflow_cc.
    const allowTf32 = (isAllowed: boolean): boolean => setTf32Switch(libraries.toReversed(), isAllowed);
    return { api: withRecordedCalls(api), directory, version: api.TF_Version(), allowTf32 };
  } catch (cause) {
    throw cause instanceof TensorFlowError ? cause : new RuntimeLoadError(directory, messageOf(cause), { cause });
  }
}

function openSharedLibraries(directory: string, logLevel: LogLevel): LibraryHandle[] {
  const framework = findLibrary(directory, 'libtensorflow_framework');
  const main = findLibrary(directory, 'libtensorflow_cc');
  for (const library of UNFINDABLE_LIBRARIES) preload(join(directory, '../nvidia', library));
  withFilteredStderr(logLevel, () => loadAndPin(framework));
  const frameworkLib = koffi.load(framework, { global: true, lazy: true });
  limitLog(frameworkLib, framework, logLevel);
  loadAndPin(main);
  return [koffi.load(main, { global: true, lazy: true }), frameworkLib];
}

function openDll(directory: string, logLevel: LogLevel): LibraryHandle[] {
  const path = resolve(directory, WINDOWS_LIBRARY);
  // A TensorFlow that pip has installed lacks the copy of Python's DLL.
  const hasPython = readdirSync(dirname(path)).some((name) => /^python3\d+\.dll$/.test(name));
  if (!hasPython) findWindowsPython().libraries.forEach(loadAndPin);
  // The DLL does not export Abseil's log level, so its log is discarded at level 3 (fatal only), and otherwise shown.
  if (logLevel === 3) discardNativeStderr();
  try {
    loadAndPin(path);
  } catch (cause) {
    const python = hasPython ? '' : 'its own Python in the variable PYTHON, ';
    throw new Error(
      `${messageOf(cause)}. It needs ${python}a CPU with AVX and the current Visual C++ runtime ('winget install Microsoft.VCRedist.2015+.x64')`,
      { cause },
    );
  }
  return [koffi.load(path)];
}

/**
 * Does what `tf.config.experimental.enable_tensor_float_32_execution` does in Python. The C API has no call for it, so this calls
 * the C++ function by its mangled name, and returns false if no library exports that name.
 */
export function setTf32Switch(libraries: readonly LibraryHandle[], isAllowed: boolean): boolean {
  try {
    resolveSymbol(libraries, '_ZN3tsl32enable_tensor_float_32_executionEb', 'void', ['bool'])(isAllowed);
    return true;
  } catch {
    return false;
  }
}

function preload(path: string): void {
  try {
    if (existsSync(path)) loadAndPin(path);
  } catch {
    // The system's libraries are searched next, and TensorFlow logs the reason if it needs one that does not load.
  }
}

function findLibrary(directory: string, stem: string): string {
  const candidates = existsSync(directory) ? readdirSync(directory) : [];
  // Linux: libtensorflow_cc.so.2; macOS: libtensorflow_cc.2.dylib.
  const name = candidates.find(
    (file) => file.startsWith(`${stem}.`) && /\.so\.2$|\.2\.dylib$|\.so\.2\.\d+|\.dylib$/.test(file),
  );
  if (name === undefined) {
    throw new RuntimeLoadError(directory, `${stem}.so.2 is not there`);
  }
  return join(directory, name);
}

function loadAndPin(path: string): void {
  // The call is recorded for the crash report, because a library's constructors may die of SIGILL on an older CPU.
  const end = recordCall(`dlopen(${basename(path)})`);
  try {
    pinLibrary(path);
  } finally {
    end();
  }
}

function resolveSymbol(
  libraries: readonly LibraryHandle[],
  name: string,
  result: TypeSpec,
  parameters: TypeSpec[],
): NativeFunction {
  let failure: unknown;
  for (const library of libraries) {
    try {
      return library.func(name, result, parameters);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}
