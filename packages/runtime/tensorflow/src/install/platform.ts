import { existsSync } from 'node:fs';
import { InstallError } from '../errors.ts';
import { processorFlags } from '../hardware/cpu-flags.ts';
import type { Flavour } from './location.ts';

/** The properties of a machine that decide which TensorFlow wheel it needs. */
export interface Machine {
  readonly platform: string;
  readonly arch: string;
  /** glibc's version, such as `2.36`, or null with another C library such as musl. */
  readonly glibc: string | null;
  /** Whether the CPU has AVX, or null if that is unknown. */
  readonly avx: boolean | null;
  readonly nvidiaDriver: boolean;
}

/** A wheel to download: its name on PyPI, and the platform tags that pip may choose from, the best first. */
export interface WheelChoice {
  readonly name: string;
  readonly platforms: readonly string[];
  readonly flavour: Flavour;
}

/** The NVIDIA driver shows as one of these files: on a host, in a container, and under WSL. */
const NVIDIA_DRIVER_FILES = ['/proc/driver/nvidia/version', '/dev/nvidiactl', '/usr/lib/wsl/lib/libcuda.so.1'];

export function probeMachine(): Machine {
  const report = process.report.getReport() as { header?: { glibcVersionRuntime?: string } };
  return {
    platform: process.platform,
    arch: process.arch,
    glibc: report.header?.glibcVersionRuntime ?? null,
    avx: processorFlags()?.has('avx') ?? null,
    nvidiaDriver: NVIDIA_DRIVER_FILES.some((path) => existsSync(path)),
  };
}

/** TensorFlow's wheels are tagged for this version of glibc. */
const MIN_GLIBC = '2.27';

/** NVIDIA's wheels use several of these tags for glibc 2.27 down to 2.17. `manylinux2014` covers older ones. */
const MANYLINUX_TAGS = Array.from({ length: 11 }, (_, index) => `manylinux_2_${27 - index}`);

/** Chooses the TensorFlow wheel for a machine. @throws InstallError naming what the machine lacks */
export function chooseWheel(machine: Machine): WheelChoice {
  const { platform, arch } = machine;
  if (platform === 'darwin' && arch === 'arm64') {
    return { name: 'tensorflow', platforms: ['macosx_12_0_arm64'], flavour: 'cpu' };
  }
  if (platform === 'win32' && arch === 'x64') {
    return { name: 'tensorflow-cpu', platforms: ['win_amd64'], flavour: 'cpu' };
  }
  if (platform !== 'linux' || (arch !== 'x64' && arch !== 'arm64')) {
    throw new InstallError(
      `there is no build for ${platform} on ${arch}`,
      platform === 'win32'
        ? 'run Circlet in WSL 2 or in a Linux container'
        : 'use x86-64 or arm64 Linux, or a Mac with Apple silicon and the arm64 build of Node',
    );
  }
  if (machine.glibc === null) {
    throw new InstallError(
      'this Linux has no glibc (musl, as in Alpine)',
      `use a distribution with glibc ${MIN_GLIBC} or later, such as Debian`,
    );
  }
  if (compareVersions(machine.glibc, MIN_GLIBC) < 0) {
    throw new InstallError(`expected glibc ${MIN_GLIBC} or later, got ${machine.glibc}`, 'use a newer distribution');
  }
  if (arch === 'x64' && machine.avx === false) {
    throw new InstallError(
      'the CPU has no AVX, which TensorFlow is compiled for',
      'use a CPU from 2011 or later, or a virtual machine that exposes AVX',
    );
  }
  const cpu = arch === 'x64' ? 'x86_64' : 'aarch64';
  const platforms = [...MANYLINUX_TAGS, 'manylinux2014'].map((tag) => `${tag}_${cpu}`);
  if (machine.nvidiaDriver && arch === 'x64') {
    return { name: 'tensorflow', platforms, flavour: 'gpu' };
  }
  return { name: arch === 'x64' ? 'tensorflow-cpu' : 'tensorflow', platforms, flavour: 'cpu' };
}

/**
 * Changes a machine's description so that `chooseWheel` picks the requested build, if one is requested.
 * @throws InstallError when there is no GPU build for the machine
 */
export function withFlavour(machine: Machine, flavour: Flavour | undefined): Machine {
  if (flavour === undefined) {
    return machine;
  }
  const wanted = { ...machine, nvidiaDriver: flavour === 'gpu' };
  if (chooseWheel(wanted).flavour !== flavour) {
    throw new InstallError(
      `there is no GPU build for ${machine.platform} on ${machine.arch}`,
      machine.platform === 'win32'
        ? "run Circlet in WSL 2 ('wsl --install'), or use --flavour=cpu"
        : 'use --flavour=cpu and train with --device=cpu, or select a TensorFlow that was built with CUDA by --dir=FOLDER or --from-python',
    );
  }
  return wanted;
}

export function compareVersions(a: string, b: string): number {
  const [left = [], right = []] = [a, b].map((version) => version.split('.').map((part) => Number.parseInt(part, 10)));
  for (let index = 0; index < Math.max(left.length, right.length); index++) {
    const difference = (left[index] ?? 0) - (right[index] ?? 0);
    if (difference !== 0) {
      return difference;
    }
  }
  return 0;
}
