import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { defaultEntryPoints } from './default-entry-points.ts';
import { NullGpuError } from './errors.ts';

/** Where the null GPU and TensorFlow's GPU build are. */
export interface Installation {
  /** Programs on the null GPU get this as XDG_CACHE_HOME. Only this cache selects the GPU build. */
  readonly cacheHome: string;
  /** This folder holds `bin/nvidia-smi` and one folder for each key of LIBRARIES. */
  readonly build: string;
}

// NVIDIA's CUDA runtime talks to the driver through undocumented tables, so it is replaced even where only the driver should be.
const DRIVER = ['libcuda.so.1', 'libnvidia-ml.so.1', 'libcudart.so.12'];
const MATH = [
  'libcublas.so.12',
  'libcublasLt.so.12',
  'libcudnn.so.9',
  'libcufft.so.11',
  'libcusolver.so.11',
  'libcusparse.so.12',
  'libnccl.so.2',
];

/** The one library of the null GPU is linked under each of these names. */
const LIBRARIES = { driver: DRIVER, all: [...DRIVER, ...MATH] };

const NATIVE = join(import.meta.dirname, '../native');
const INSTALLER = join(import.meta.dirname, '../../../packages/runtime/tensorflow/dist/install/main.js');

/**
 * Installs TensorFlow's GPU build and compiles the null GPU, unless they are there already. Both go into `circlet/null-gpu` in the
 * user's cache, where ordinary runs do not look.
 *
 * @throws NullGpuError without x86-64 Linux, gcc or disk space, or if the download fails
 */
export function installNullGpu(): Installation {
  if (process.platform !== 'linux' || process.arch !== 'x64') {
    throw new NullGpuError(`The null GPU needs x86-64 Linux, and this is ${process.platform} on ${process.arch}.`);
  }
  for (const tool of ['gcc', 'nm']) {
    if (spawnSync(tool, ['--version']).status !== 0) {
      throw new NullGpuError(
        `The null GPU is built with ${tool}, which is not on PATH. Install it, for example with 'apt install build-essential'.`,
      );
    }
  }
  const userCache = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'circlet');
  // A program that already runs on the null GPU has the private cache as its XDG_CACHE_HOME.
  const cacheHome = process.env['NULL_GPU_HOME'] || join(userCache, 'null-gpu');
  try {
    return { cacheHome, build: compile(cacheHome, installTensorflow(cacheHome, userCache)) };
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code === undefined) throw cause;
    throw new NullGpuError(
      `The null GPU cannot be set up in ${cacheHome} (${message}). Free some space, or name another cache folder with XDG_CACHE_HOME.`,
      { cause },
    );
  }
}

/** Returns the folder with TensorFlow's libraries. */
function installTensorflow(cacheHome: string, userCache: string): string {
  const builds = join(cacheHome, 'circlet/tensorflow');
  mkdirSync(builds, { recursive: true });
  // A GPU build that the user has installed is linked instead of downloaded again.
  for (const name of gpuBuildsIn(builds)) {
    if (!existsSync(join(builds, name))) rmSync(join(builds, name));
  }
  for (const name of gpuBuildsIn(join(userCache, 'tensorflow'))) {
    if (!existsSync(join(builds, name))) symlinkSync(join(userCache, 'tensorflow', name), join(builds, name));
  }
  const { status } = spawnSync(process.execPath, [INSTALLER, '--flavour=gpu'], {
    env: { ...process.env, XDG_CACHE_HOME: cacheHome, CIRCLET_TENSORFLOW_DIR: '' },
    // Progress goes to stderr, so that stdout belongs to the program that runs on the null GPU.
    stdio: ['ignore', 2, 2],
  });
  const newest = gpuBuildsIn(builds).at(-1);
  if (status !== 0 || newest === undefined) {
    throw new NullGpuError("TensorFlow's GPU build could not be installed. The installer's message above says why.");
  }
  return join(builds, newest, 'tensorflow');
}

function gpuBuildsIn(folder: string): string[] {
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.filter((name) => /^[\d.]+-gpu-linux-x64$/.test(name)).sort();
}

/** Returns the build's folder. Its name is a hash of its inputs, so clones with different sources can share the cache. */
function compile(cacheHome: string, tensorflow: string): string {
  const sources = readdirSync(NATIVE).sort();
  const hash = createHash('sha256').update(tensorflow).update(JSON.stringify(LIBRARIES));
  for (const source of sources) hash.update(readFileSync(join(NATIVE, source)));
  hash.update(readFileSync(join(import.meta.dirname, '../src/default-entry-points.ts')));
  const build = join(cacheHome, `build-${hash.digest('hex').slice(0, 16)}`);
  if (existsSync(build)) return build;

  const draft = mkdtempSync(`${build}-`);
  try {
    const symbols = execFileSync('nm', ['--defined-only', '-p', join(tensorflow, 'libtensorflow_framework.so.2')], {
      encoding: 'utf8',
      maxBuffer: Infinity,
    });
    writeFileSync(join(draft, 'defaults.c'), defaultEntryPoints(symbols));
    const library = sources.filter((name) => name.endsWith('.c') && name !== 'nvidia-smi.c');
    // TensorFlow exports stubs under CUDA's names. -Bsymbolic keeps the library's calls to its own functions away from them.
    gcc(join(draft, 'libnull-gpu.so'), ['-shared', '-fPIC', '-Wl,-Bsymbolic', ...library, join(draft, 'defaults.c')]);
    mkdirSync(join(draft, 'bin'));
    gcc(join(draft, 'bin/nvidia-smi'), ['nvidia-smi.c', 'machine.c']);
    for (const [folder, names] of Object.entries(LIBRARIES)) {
      mkdirSync(join(draft, folder));
      for (const name of names) symlinkSync('../libnull-gpu.so', join(draft, folder, name));
    }
    // Another process may have finished the same build meanwhile.
    if (!existsSync(build)) renameSync(draft, build);
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return build;
}

function gcc(output: string, args: readonly string[]): void {
  const flags = ['-std=gnu11', '-O1', '-Wall', '-pthread', '-I.'];
  const { status } = spawnSync('gcc', [...flags, '-o', output, ...args], { cwd: NATIVE, stdio: ['ignore', 2, 2] });
  if (status !== 0) throw new NullGpuError('gcc could not build the null GPU. Its message above says why.');
}
