import { spawn } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { hostname } from 'node:os';
import { delimiter, join } from 'node:path';
import { readable } from '@circlet/common';
import { MAX_ASKINGS, wasKilled } from '@circlet/common/internal';
import { DeviceError } from '../errors.ts';
import { tryOr } from '../try-or.ts';

/** A device that one worker can compute on: a whole GPU, or a slice (partition) of a Multi-Instance GPU (MIG). */
export interface Gpu {
  /** The entry of CUDA_VISIBLE_DEVICES that selects it under CUDA_DEVICE_ORDER=PCI_BUS_ID: an index or a UUID. */
  readonly id: string;
  /** `GPU-…` or `MIG-…`. It is the same in every container and under every index. */
  readonly uuid: string;
  /** For example `NVIDIA H100 80GB HBM3` or `NVIDIA A100-SXM4-40GB MIG 3g.20gb`. */
  readonly name: string;
  /** The compute capability, such as 9.0; null when the driver does not report it. */
  readonly capability: number | null;
  /** The physical GPU as nvidia-smi identifies it. All MIG slices of a GPU share it. */
  readonly board: { readonly index: string; readonly uuid: string; readonly busId: string };
}

export interface QueryOptions {
  /** Default: 60 s. Without persistence mode, the driver initialises every GPU anew for each query. */
  readonly timeoutMs?: number;
  /** The folder of the device files, for tests. Default: /dev. */
  readonly deviceFolder?: string;
}

/** The name comes last because it may contain commas. */
const FIELDS = 'index,uuid,pci.bus_id,compute_cap,mig.mode.current,name';
/** nvidia-smi exits with this code after a complete answer when a GPU's infoROM is corrupt. Such a GPU still computes. */
const EXIT_CORRUPT_INFOROM = 14;
/** Without a usable driver or library, nvidia-smi exits with these codes, and no single GPU would answer either. */
const EXITS_WITHOUT_DRIVER: readonly unknown[] = [9, 12, 18];
/** nvidia-smi says this of a GPU that has fallen off the bus. Some versions then fail, and others list the rest. */
const LOST_GPU = 'Unable to determine the device handle';
const MAX_GPUS = 32;
/** WSL provides the program here, and not every shell has the folder on its PATH. */
const WSL_PROGRAM = '/usr/lib/wsl/lib/nvidia-smi';

/** A GPU that does not answer. */
export interface DeadGpu {
  /** Its index in nvidia-smi, or its entry in CUDA_VISIBLE_DEVICES. */
  readonly id: string;
  /** What nvidia-smi says of it. */
  readonly reason: string;
}

/**
 * Lists the host's working NVIDIA GPUs in nvidia-smi's order, regardless of CUDA_VISIBLE_DEVICES. A GPU in MIG mode appears as its slices.
 *
 * @returns An empty list on a host without a driver, or whose driver reports no device.
 * @throws DeviceError when nvidia-smi fails or hangs, because the host may well have GPUs then.
 */
export async function installedGpus(environment: NodeJS.ProcessEnv, options: QueryOptions = {}): Promise<Gpu[]> {
  const { gpus, dead } = await surveyGpus(environment, options);
  if (gpus.length === 0 && dead[0] !== undefined) throw queryFailed(`failed: ${dead[0].reason}`);
  return gpus;
}

/** Works like {@link installedGpus}, and also returns the GPUs that do not answer. */
export async function surveyGpus(
  environment: NodeJS.ProcessEnv,
  options: QueryOptions = {},
): Promise<{ gpus: Gpu[]; dead: DeadGpu[] }> {
  const { table, dead } = await queryGpus(`--query-gpu=${FIELDS}`, environment, options);
  const boards = table.split('\n').flatMap((line) => {
    const [index = '', uuid = '', busId = '', capability = '', mig = '', ...name] = line.trim().split(/,\s*/);
    if (!/^\d+$/.test(index) || name.length === 0) return [];
    const gpu: Gpu = {
      id: index,
      uuid,
      name: name.join(', '),
      capability: /^\d+\.\d+$/.test(capability) ? Number(capability) : null,
      board: { index, uuid, busId },
    };
    return [{ gpu, isMig: mig === 'Enabled' }];
  });
  if (boards.length === 0 && table.trim() !== '') throw queryFailed(`printed no list of GPUs: ${mainLine(table)}`);
  const hasMig = boards.some(({ isMig }) => isMig);
  if (!hasMig && dead.length === 0) return { gpus: boards.map(({ gpu }) => gpu), dead };
  const listing = hasMig
    ? await runNvidiaSmi(['-L'], environment, options).catch((error: QueryError) => {
        if (dead.length === 0 || error.printed === undefined) throw error;
        return error.printed;
      })
    : '';
  // CUDA's indices need not follow nvidia-smi's once a GPU is dead or in MIG mode, so every device goes by its UUID.
  return {
    gpus: boards.flatMap(({ gpu, isMig }) => (isMig ? migSlices(gpu, listing) : [{ ...gpu, id: gpu.uuid }])),
    dead,
  };
}

/** It has nvidia-smi's output if a single GPU may be the cause. */
type QueryError = DeviceError & { readonly printed?: string };

/**
 * Returns the rows of a query that begins with the index, for all GPUs that answer.
 * One dead GPU spoils a query about all, so each is then asked alone.
 * @throws DeviceError
 */
export async function queryGpus(
  query: string,
  environment: NodeJS.ProcessEnv,
  options: QueryOptions = {},
): Promise<{ table: string; dead: DeadGpu[] }> {
  const ask = (...ids: string[]): Promise<string | QueryError> =>
    runNvidiaSmi([query, '--format=csv,noheader,nounits', ...ids], environment, options).catch((error: QueryError) => {
      if (error.printed === undefined) throw error;
      return error;
    });
  const all = await ask();
  if (typeof all === 'string' && !all.includes(LOST_GPU)) return { table: all, dead: [] };
  const [rows, dead]: [string[], DeadGpu[]] = [[], []];
  for (let index = 0; index < MAX_GPUS; index++) {
    const answer = await ask(`--id=${index}`);
    if (answer === '' && index > 0) return { table: rows.join('\n'), dead };
    const row =
      typeof answer === 'string' ? answer.split('\n').find((line) => line.startsWith(`${index},`)) : undefined;
    if (row !== undefined) rows.push(row);
    else
      dead.push({ id: String(index), reason: mainLine(typeof answer === 'string' ? answer : (answer.printed ?? '')) });
  }
  // No index was reported as absent, so the number of GPUs is unknown.
  if (rows.length === 0) throw typeof all === 'string' ? queryFailed(`failed: ${mainLine(all)}`) : all;
  const lastIndex = Number.parseInt(rows.at(-1) as string, 10);
  return { table: rows.join('\n'), dead: dead.filter(({ id }, at) => at === 0 || Number(id) < lastIndex) };
}

/** `nvidia-smi -L` prints a line `GPU 0: …` for each GPU, followed by `  MIG 3g.20gb Device 0: (UUID: MIG-…)` for each slice. */
function migSlices(gpu: Gpu, listing: string): Gpu[] {
  const section = listing.split(/^(?=GPU \d+:)/m).find((text) => text.startsWith(`GPU ${gpu.board.index}:`)) ?? '';
  return [...section.matchAll(/^\s+(MIG \S+)\s+Device\s+\d+: \(UUID: (MIG-[^)]+)\)/gm)].map(
    ([, profile = '', uuid = '']) => ({ ...gpu, id: uuid, uuid, name: `${gpu.name} ${profile}` }),
  );
}

/** Returns what nvidia-smi prints, or an empty string when the host has no GPU. @throws DeviceError */
export async function runNvidiaSmi(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
  options: QueryOptions,
): Promise<string> {
  for (let numAsked = 0; numAsked < MAX_ASKINGS; numAsked++) {
    const answer = await askOnce(args, environment, options);
    if (answer !== null) return answer;
  }
  throw queryFailed(`was killed ${MAX_ASKINGS} times`, 'Try again');
}

/** Returns null if another process has killed nvidia-smi, which says nothing about a GPU. */
function askOnce(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
  { timeoutMs = 60_000, deviceFolder = '/dev' }: QueryOptions,
): Promise<string | null> {
  return new Promise((resolve, reject) => {
    // A search by `spawn` would report an unreadable folder on the PATH as a program that cannot be started.
    const onPath = (environment['PATH'] ?? '/usr/bin').split(delimiter).map((folder) => join(folder, 'nvidia-smi'));
    const program = [WSL_PROGRAM, ...onPath].find(existsSync);
    if (program === undefined) {
      if (!hasGpuDeviceFile(deviceFolder)) return resolve('');
      const remedy = 'Install it, or start the container with NVIDIA_DRIVER_CAPABILITIES=compute,utility';
      return reject(queryFailed(`is not on the PATH, although ${deviceFolder} has an NVIDIA GPU`, remedy));
    }
    const child = spawn(program, args, { env: environment, stdio: ['ignore', 'pipe', 'pipe'] });
    let [stdout, stderr] = ['', ''];
    child.stdout?.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    const timer = setTimeout(() => {
      // A process that hangs inside the driver may ignore even SIGKILL, so nothing waits for its exit.
      child.kill('SIGKILL');
      child.stdout.destroy();
      child.stderr.destroy();
      child.unref();
      reject(queryFailed(`did not answer within ${timeoutMs / 1000} s`));
    }, timeoutMs);
    child.on('error', (error) => {
      clearTimeout(timer);
      reject(queryFailed(`could not be started: ${error.message}`));
    });
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      if (wasKilled(code, signal)) return resolve(null);
      const printed = `${stdout}\n${stderr}`;
      if (printed.includes('No devices were found') && !printed.includes(LOST_GPU)) return resolve('');
      // A lost GPU may be mentioned on either stream, even if the exit code is 0.
      const lost = stderr.split('\n').filter((line) => line.includes(LOST_GPU));
      if (code === 0 || code === EXIT_CORRUPT_INFOROM) return resolve([stdout, ...lost].join('\n'));
      const error = queryFailed(`failed (${signal ?? `exit code ${code}`}): ${mainLine(printed)}`);
      reject(EXITS_WITHOUT_DRIVER.includes(code) ? error : Object.assign(error, { printed }));
    });
  });
}

function hasGpuDeviceFile(folder: string): boolean {
  return tryOr(() => readdirSync(folder).some((name) => /^nvidia\d+$/.test(name)), false);
}

function queryFailed(problem: string, remedy = 'Repair the driver until nvidia-smi lists the GPUs'): DeviceError {
  const error = new DeviceError(
    `The GPUs of ${hostname()} cannot be listed, because nvidia-smi ${problem.replace(/\.$/, '')}. ` +
      `${remedy}, or pass --device=cpu to compute on the CPU.`,
  );
  return Object.assign(error, { fault: 'driver' as const });
}

/** Returns the line about a lost GPU, or else the first one. */
function mainLine(text: string): string {
  const lines = text.trim().split('\n');
  return readable(lines.find((line) => line.includes(LOST_GPU)) || lines[0] || 'it printed nothing', 300);
}
