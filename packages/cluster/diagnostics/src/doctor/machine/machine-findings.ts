import { formatBytes } from '@circlet/common';
import { RAISE_LIMIT } from '@circlet/common/system';
import { x86HasBf16 } from '@circlet/tensorflow/hardware';
import { check, type Finding } from '../finding.ts';
import type { ClockDrift } from './clock-watch.ts';
import type { MachineInfo } from './machine-info.ts';
import type { FolderInfo } from './folder.ts';

// Less than a MIN_ amount is an error, and less than an ENOUGH_ amount is a warning.
/** A worker of the quick start needs less than 0.9 GB, and one with IResNet50 at batch 16 needs 2.5 GB. */
const MIN_MEMORY_BYTES = 1e9;
const ENOUGH_MEMORY_BYTES = 3e9;
/** In the quick start, a worker has 65 open files and sockets, and the coordinator 38. Both grow with the cluster. */
const MIN_FILES = 256;
const ENOUGH_FILES = 1_024;
/** Two workers with a tiny network reserve 2.3 GB of addresses each, and their run has 100 threads. */
const MIN_LIMITS: Readonly<Record<string, number>> = { 'ulimit -v': 2.3e9, 'ulimit -u': 100, 'pids.max': 100 };
/** Installing TensorFlow needs 0.9 GB for its libraries, plus the wheel while it is unpacked. */
const MIN_CACHE_BYTES = 1.3e9;
/** A checkpoint of IResNet100 with momentum has 0.5 GB, and up to five exist at once. */
const ENOUGH_RUN_BYTES = 2.6e9;
/** This is enough for the quick start's checkpoints and report. */
const MIN_RUN_BYTES = 0.25e9;
/** Above this load, other programs slow the worker down, and all ranks wait for it. */
const MAX_LOAD_PER_CORE = 0.5;
/** NTP adjusts a clock by at most 0.5 ms a second, so a larger drift means that it was set. */
const MAX_DRIFT_MS = 20;

/** Turns a machine's properties into the doctor's findings. The function is pure, so tests can reach every branch. */
export function machineFindings(info: MachineInfo, isTensorflowInstalled: boolean): Finding[] {
  return [
    nodeFinding(info),
    processorFinding(info),
    coresFinding(info),
    loadFinding(info),
    memoryFinding(info),
    openFilesFinding(info),
    ...limitFindings(info),
    cacheFinding(info.cache, isTensorflowInstalled),
    runsFolderFinding(info.runs),
    clockFinding(info.clock),
    zeromqFinding(info),
  ];
}

function nodeFinding({ node }: MachineInfo): Finding {
  return node.startsWith('v26.')
    ? check('node').ok(`Node ${node}`)
    : check('node').warning(`Circlet is not tested with Node ${node}; use Node 26`);
}

function processorFinding({ processor, processorFlags, arch, platform }: MachineInfo): Finding {
  const finding = check('processor');
  if (processorFlags === '') {
    return finding.ok(`${processor}: its instruction sets cannot be read on ${platform}, ${arch}`);
  }
  // The checks below concern x86's instruction sets.
  if (arch !== 'x64') return finding.ok(`${processor}: ${arch}`);
  const hasFlag = (flag: string): boolean => new RegExp(`\\b${flag}\\b`).test(processorFlags);
  if (!hasFlag('avx')) {
    return finding.error(
      `${processor} has no AVX, which TensorFlow needs; use another host, ` +
        "or a virtual machine that passes the host's CPU through",
    );
  }
  const level = levelOf(processorFlags);
  return !hasFlag('avx2')
    ? finding.warning(`${processor} has AVX but not AVX2, so training is slow here; use another host if there is one`)
    : finding.ok(
        `${processor}: ${level}, bf16 ${x86HasBf16(new Set(processorFlags.split(/\s+/))) ? 'native' : 'not native, fp32 is faster'}`,
      );
}

/** Returns the CPU's widest instruction set. It selects the kernels, so hosts that differ in it round differently. */
export function levelOf(processorFlags: string): string {
  const levels = ['amx_bf16', 'avx512_bf16', 'avx512_vnni', 'avx512f', 'avx2', 'avx'];
  return levels.find((flag) => new RegExp(`\\b${flag}\\b`).test(processorFlags)) ?? 'no AVX';
}

function coresFinding({ cores, limits }: MachineInfo): Finding {
  const allowed = limits.cores;
  return allowed === null || allowed >= cores
    ? check('cores').ok(`${cores} cores`)
    : check('cores').warning(
        `${cores} cores are visible, but this container may use only ${round(allowed)} of them, ` +
          'and further threads are throttled; ' +
          `pass --threads=${Math.max(1, Math.floor(allowed))} divided by the number of workers`,
      );
}

function loadFinding({ load, cores, limits }: MachineInfo): Finding {
  const usableCores = Math.min(cores, limits.cores ?? cores);
  const text = `load ${round(load)} on ${round(usableCores)} cores`;
  return load <= MAX_LOAD_PER_CORE * usableCores
    ? check('load').ok(text)
    : check('load').warning(
        `${text}: other programs are using the CPU, and all workers wait for the slowest; stop them, or lower --threads`,
      );
}

function memoryFinding({ memoryBytes, availableBytes, limits }: MachineInfo): Finding {
  const finding = check('memory');
  const total = Math.min(memoryBytes, limits.memoryBytes ?? Infinity);
  const limit = total < memoryBytes ? " (this container's limit)" : '';
  const text = `${formatBytes(availableBytes)} of ${formatBytes(total)}${limit} available`;
  if (availableBytes < MIN_MEMORY_BYTES) {
    return finding.error(
      `${text}, but a worker needs at least ${formatBytes(MIN_MEMORY_BYTES)}; stop other programs or raise the limit`,
    );
  }
  return availableBytes < ENOUGH_MEMORY_BYTES
    ? finding.warning(`${text}: enough for the quick start; for larger networks stop other programs or raise the limit`)
    : finding.ok(text);
}

function openFilesFinding({ openFiles }: MachineInfo): Finding {
  const finding = check('files');
  if (openFiles === null) return finding.ok('the limit of open files is not known on this platform');
  const text = `a process may open ${openFiles === Infinity ? 'any number of' : openFiles} files and sockets`;
  const remedy = (number: number): string => `raise the limit: ulimit -n ${number}, or LimitNOFILE of the service`;
  if (openFiles < MIN_FILES) return finding.error(`${text}, a worker needs ${MIN_FILES}; ${remedy(ENOUGH_FILES)}`);
  return openFiles < ENOUGH_FILES
    ? finding.warning(`${text}, which is enough for a few dozen workers; for more, ${remedy(65_536)}`)
    : finding.ok(text);
}

function limitFindings({ resourceLimits = [] }: MachineInfo): Finding[] {
  const finding = check('limits');
  return resourceLimits.map(({ name, value, isTight, text }) => {
    if (value < (MIN_LIMITS[name] ?? 0))
      return finding.error(`${text}, which is too little for a run of two workers; ${RAISE_LIMIT}`);
    return isTight ? finding.warning(`${text}, which can end a run; ${RAISE_LIMIT}`) : finding.ok(text);
  });
}

function cacheFinding({ path, freeBytes, writeError }: FolderInfo, isTensorflowInstalled: boolean): Finding {
  const finding = check('cache');
  const remedy = 'or name another folder with XDG_CACHE_HOME';
  if (writeError !== null) {
    const text = `${path} cannot be written (${writeError})`;
    return isTensorflowInstalled
      ? finding.warning(`${text}, so runs start more slowly; make it writable, ${remedy}`)
      : finding.error(`${text}; make it writable, ${remedy}`);
  }
  const text = `${describeFree(freeBytes)} in ${path}`;
  return !isTensorflowInstalled && freeBytes !== null && freeBytes < MIN_CACHE_BYTES
    ? finding.error(
        `${text}, but TensorFlow's libraries need ${formatBytes(MIN_CACHE_BYTES)}; free some space, ${remedy}`,
      )
    : finding.ok(text);
}

function runsFolderFinding({ path, freeBytes, writeError, bucketLimit, refusal }: FolderInfo): Finding {
  const finding = check('runs');
  const remedy = 'or name another folder with --runs';
  if (writeError !== null)
    return finding.error(`${path} cannot be written (${writeError}); make it writable, ${remedy}`);
  if (refusal !== undefined) return finding.error(refusal);
  if (bucketLimit != null)
    return finding.ok(`${path} cannot ${bucketLimit}, so a run works in the cache and copies its files there`);
  const text = `${describeFree(freeBytes)} in ${path}`;
  if (freeBytes === null || freeBytes >= ENOUGH_RUN_BYTES) return finding.ok(text);
  return freeBytes < MIN_RUN_BYTES
    ? finding.error(`${text}: not enough for the checkpoints of the quick start; free some space, ${remedy}`)
    : finding.warning(
        `${text}: five checkpoints of an IResNet100 take ${formatBytes(ENOUGH_RUN_BYTES)}; free some space, ${remedy}`,
      );
}

function clockFinding({ seconds, aheadMs, isSynchronised }: ClockDrift): Finding {
  const finding = check('clock');
  if (Math.abs(aheadMs) > MAX_DRIFT_MS) {
    return finding.warning(
      `the wall clock jumped by ${Math.round(aheadMs)} ms within ${round(seconds)} s, ` +
        'which shifts the times in logs; let NTP slew it instead of stepping it',
    );
  }
  return isSynchronised === false
    ? finding.warning(
        'the clock is not synchronized by NTP, so logs of several hosts will not line up; ' +
          'start chrony or systemd-timesyncd',
      )
    : finding.ok(`the wall clock runs steadily${isSynchronised === true ? ' and is synchronized by NTP' : ''}`);
}

function zeromqFinding({ zeromq: { version, hasCurve } }: MachineInfo): Finding {
  return hasCurve
    ? check('zeromq').ok(`ZeroMQ ${version} with CURVE`)
    : check('zeromq').warning(
        `ZeroMQ ${version} has no CURVE, so traffic between hosts cannot be encrypted; ` +
          'run npm ci to get a build with CURVE',
      );
}

function describeFree(freeBytes: number | null): string {
  return freeBytes === null ? 'an unknown amount of space' : `${formatBytes(freeBytes)} free`;
}

function round(value: number): string {
  return String(Number(value.toFixed(1)));
}
