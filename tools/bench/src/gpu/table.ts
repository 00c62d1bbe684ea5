import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { columns, describeFirstSteps, geometricMean, row } from '../report.ts';
import { nameOf, type StepConfiguration } from '../step/configuration.ts';
import type { StepOptions } from '../step/options.ts';
import type { StepReport } from '../step/time-steps.ts';

export type TableOptions = Pick<StepOptions, 'threads' | 'pairs' | 'classes' | 'peerPython'>;

/** The results that `--json` prints. */
export interface TableReport {
  /** PyTorch's time divided by Circlet's for each configuration. Above 1, Circlet is faster. */
  readonly ratios: Readonly<Record<string, number>>;
  readonly geomean: number | null;
  readonly rows: readonly StepReport[];
}

/** Times each configuration in a new process, so that its peak memory is measured alone. */
export async function timeTable(
  options: TableOptions,
  configurations: readonly StepConfiguration[],
): Promise<TableReport> {
  console.log(
    '                   circlet      peer     ratio    memory      peer     ratio      JS %   (seconds per step; MB at most)',
  );
  const rows: StepReport[] = [];
  for (const configuration of configurations) {
    const report = await inOwnProcess(configuration, options);
    rows.push(report);
    console.log(tableRow(report));
  }
  for (const report of rows) console.log(`${nameOf(report)}: ${describeFirstSteps(report)}`);
  const ratios = Object.fromEntries(
    rows.flatMap((report) => (report.geomean === null ? [] : [[nameOf(report), report.geomean]])),
  );
  return { ratios, geomean: geometricMean(Object.values(ratios)), rows };
}

/** Formats both sides' seconds and memory with their ratios. A ratio above 1 favors Circlet. */
export function tableRow(report: StepReport): string {
  const { secondsPerStep, peerSecondsPerStep, geomean, peakMegabytes, peerPeakMegabytes } = report;
  const memoryRatio = peerPeakMegabytes === null ? null : peerPeakMegabytes / peakMegabytes;
  return (
    row(nameOf(report), [secondsPerStep, peerSecondsPerStep, geomean]) +
    columns([peakMegabytes, peerPeakMegabytes], 0) +
    columns([memoryRatio, 100 * report.javascriptShare])
  );
}

function inOwnProcess(configuration: StepConfiguration, options: TableOptions): Promise<StepReport> {
  const { network, precision, batch } = configuration;
  const { threads, pairs, classes, peerPython } = options;
  const flags = { net: network, precision, 'batch-size': batch, threads, pairs, classes };
  const program = fileURLToPath(new URL('../step/main.js', import.meta.url));
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(
    process.execPath,
    [program, ...args, ...(peerPython === null ? [] : [`--peer-python=${peerPython}`]), '--json'],
    { stdio: ['ignore', 'pipe', 'inherit'] },
  );
  let last = '';
  createInterface({ input: child.stdout }).on('line', (line) => (last = line));
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => {
      if (code === 0) resolve(JSON.parse(last) as StepReport);
      else reject(new Error(`${nameOf(configuration)} ended with code ${code}; what it said stands above`));
    });
  });
}
