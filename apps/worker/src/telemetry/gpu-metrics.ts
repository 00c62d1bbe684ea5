import { runNvidiaSmi } from '@circlet/tensorflow/hardware';

/** One GPU's row in the output of `nvidia-smi`. A value is null if the driver does not report it. */
export interface GpuReading {
  readonly index: string;
  /** The fraction of the last sampling period in which a kernel ran. */
  readonly utilization: number | null;
  readonly usedBytes: number | null;
  readonly totalBytes: number | null;
  readonly celsius: number | null;
  readonly watts: number | null;
}

/** Each query starts a process and takes about 50 ms. */
const INTERVAL_MS = 5_000;
const QUERY_TIMEOUT_MS = 4_000;

/** `parseGpuReadings` expects these columns in this order. */
const QUERY = 'index,utilization.gpu,memory.used,memory.total,temperature.gpu,power.draw';

/** Polls `nvidia-smi` for the given GPU, or for all of them. A query that fails reports no GPU. */
export function watchGpus(visible: string | undefined, onReadings: (gpus: readonly GpuReading[]) => void): Disposable {
  const ids = visible === undefined || visible === '' ? [] : [`--id=${visible}`];
  const query = (): void => {
    const args = [...ids, `--query-gpu=${QUERY}`, '--format=csv,noheader,nounits'];
    void runNvidiaSmi(args, process.env, { timeoutMs: QUERY_TIMEOUT_MS })
      .then(parseGpuReadings, () => [])
      .then(onReadings);
  };
  query();
  const timer = setInterval(query, INTERVAL_MS).unref();
  return { [Symbol.dispose]: () => clearInterval(timer) };
}

/** Parses rows such as `0, 97, 40536, 81559, 61, 412.10`, in %, MiB, °C and W. An unsupported value is `[N/A]`. */
export function parseGpuReadings(text: string): GpuReading[] {
  const rows = text.split('\n').map((line) => line.split(',').map((cell) => cell.trim()));
  return rows
    .filter(([index = '']) => /^\d+$/.test(index))
    .map(([index = '', ...cells]) => {
      const [percent = null, used = null, total = null, celsius = null, watts = null] = cells.map(parseCell);
      const [usedBytes, totalBytes] = [scaled(used, 2 ** 20), scaled(total, 2 ** 20)];
      return { index, utilization: scaled(percent, 0.01), usedBytes, totalBytes, celsius, watts };
    });
}

function parseCell(cell: string): number | null {
  return /^-?\d+(\.\d+)?$/.test(cell) ? Number(cell) : null;
}

function scaled(value: number | null, factor: number): number | null {
  return value === null ? null : value * factor;
}
