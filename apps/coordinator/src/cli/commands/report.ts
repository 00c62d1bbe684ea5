import { accessSync, constants, existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, join, resolve, sep } from 'node:path';
import { EXIT, messageOf, UsageError } from '@circlet/common';
import { followLatest } from '@circlet/common/system';
import type { Command } from '../command.ts';
import { deviceChoice, wholeNumber } from '../../cluster/settings/parse-values.ts';
import { DEVICE, PLUGIN, SKIP_EMBEDDINGS, THREADS } from '../shared-flags.ts';
import { taskCommand } from '../task-command.ts';
import { runTask } from '../../operations/use-model.ts';
import { readRun } from '../../cluster/report/read-run.ts';
import { lacksSummary, SUMMARY_FILE } from '../../cluster/report/summary-file.ts';
import { writeReport } from '../../cluster/report/write-report.ts';
import { HISTORY_FILE } from '../../cluster/run-folder/file-names.ts';
import { localRun } from '../../cluster/storage/download-run.ts';

/** Flags of `report`, as text. */
export interface ReportFlags {
  readonly plugin?: readonly string[];
  readonly out?: string;
  readonly hourlyPrice?: string;
  readonly skipEmbeddings?: boolean;
  readonly threads?: string;
  readonly device?: string;
}

export const command: Command<ReportFlags> = {
  group: 'Look at runs',
  summary: 'Write an HTML report of one run or several',
  description:
    'Writes a self-contained HTML report of a run (default: runs/latest) with its curves, metrics, cluster history, speed and cost. Several runs are labelled by the values in which their recipes differ. A folder of runs stands for the runs in it. A table lists them all with their scores, and the best 12 are shown side by side.',
  arguments: '[runs...]',
  flags: [
    {
      name: 'out',
      value: 'FOLDER',
      help: 'Folder to write; default: report in the run’s folder, or comparison in the first run’s',
    },
    {
      name: 'hourly-price',
      value: 'PRICE',
      help: 'Price of one worker for an hour, in any currency; the report then gives the cost of 1,000 images',
    },
    PLUGIN,
    SKIP_EMBEDDINGS,
    THREADS,
    DEVICE,
  ],
  examples: ['report runs/latest'],
  run: report,
};

const DEFAULT_RUN = 'runs/latest';
/** A report needs these files of a run, where they exist. */
const RUN_FILES = ['recipe.yaml', 'run.json', 'report.json', 'events.jsonl', HISTORY_FILE, SUMMARY_FILE];

/** Writes the report of one run or several. @throws UsageError if a folder is no run, has no steps or is damaged */
export async function report(flags: ReportFlags, runNames: readonly string[]): Promise<number> {
  const hourlyPrice = flags.hourlyPrice === undefined ? null : priceOf(flags.hourlyPrice);
  const threads = flags.threads === undefined ? undefined : wholeNumber('--threads', flags.threads, 1, 4096);
  const device = deviceChoice(flags.device);
  const withModel = flags.skipEmbeddings !== true;
  const named =
    runNames.length === 0
      ? [followLatest(DEFAULT_RUN)]
      : await Promise.all(runNames.map((run) => localRun(run, { withModel })));
  const folders = runFoldersOf(named.flatMap((path) => runsBelow(path) ?? path));
  if (folders.length === 0) throw new UsageError(`report: cannot read ${named.join(', ')}; check the permissions`);
  const runs = folders.map(readRun);
  const [first = DEFAULT_RUN] = folders;
  // A finished run without scores has no held-out images, which only a pass over its data would show otherwise.
  const plotted = folders.filter((_folder, at) => runs[at]?.outcome.kind !== 'complete' || runs[at].scores !== null);
  if (withModel && (await summarise(plotted, threads, device, flags.plugin)) === EXIT.INTERRUPTED)
    return EXIT.INTERRUPTED;
  // The runs are read again, because `summarise` may have added the data of their embedding plots.
  const names = namesByFolder(folders);
  const summarisedRuns = [...names].map(([path, name]) => {
    const run = readRun(path);
    return { ...run, name, forkedFrom: names.get(run.forkedFrom ?? '') ?? run.forkedFrom };
  });
  const folder = resolve(flags.out ?? join(first, runs.length === 1 ? 'report' : 'comparison'));
  const page = await writeReport(summarisedRuns, { folder, hourlyPrice, withPng: true, now: new Date() });
  process.stdout.write(`Report  ${page}\n`);
  return EXIT.OK;
}

function hasRecipe(folder: string): boolean {
  return existsSync(join(folder, 'recipe.yaml'));
}

/** Returns the runs in a sweep's folder, such as `sweep/GAMMA/SEED`, or null if there are none within `depth` levels. An unreadable folder gives an empty list. */
function runsBelow(folder: string, depth = 4): string[] | null {
  try {
    return runsIn(folder, depth);
  } catch (error) {
    process.stderr.write(`warning: ${folder} is left out, because it cannot be read (${messageOf(error)}).\n`);
    return [];
  }
}

function runsIn(folder: string, depth: number): string[] | null {
  if (hasRecipe(folder)) {
    for (const name of RUN_FILES) if (existsSync(join(folder, name))) accessSync(join(folder, name), constants.R_OK);
    return [folder];
  }
  // This folder holds the downloads of `--resume`, which would list a parent twice.
  if (basename(folder) === 's3-resumed') return null;
  if (depth === 0 || !existsSync(folder) || !statSync(folder).isDirectory()) return null;
  const runs = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => !entry.isFile() && !entry.name.startsWith('.'))
    .flatMap(({ name }) => runsBelow(join(folder, name), depth - 1) ?? []);
  return runs.length === 0 ? null : runs;
}

/** Names the runs by as many of their paths' last parts as tell them all apart. The keys are the real paths. */
function namesByFolder(folders: readonly string[]): Map<string, string> {
  const paths = folders.map((folder) => realpathSync(folder));
  for (let numParts = 1; ; numParts++) {
    const names = new Map(paths.map((path) => [path, path.split(sep).slice(-numParts).join('/')]));
    if (new Set(names.values()).size === names.size) return names;
  }
}

/**
 * Returns each run once, so that `runs/*` works although it includes `runs/latest`. That pattern also matches what is no
 * run, such as the logs of `--hosts`, and runs without a step. They are left out with a warning, unless no run remains.
 */
function runFoldersOf(named: readonly string[]): string[] {
  const existing = named.filter((path) => existsSync(path));
  const hasSteps = (path: string): boolean =>
    hasRecipe(path) && [HISTORY_FILE, 'report.json'].some((name) => existsSync(join(path, name)));
  const leftOut = existing.some(hasSteps) ? existing.filter((path) => !hasSteps(path)) : [];
  for (const path of leftOut)
    process.stderr.write(`warning: ${path} is left out, because it is no run that has trained.\n`);
  const kept = named.filter((path) => !leftOut.includes(path));
  const realPaths = kept.map((path) => (existing.includes(path) ? realpathSync(path) : path));
  return kept.filter((_path, at) => realPaths.indexOf(realPaths[at] as string) === at);
}

/**
 * Embeds the held-out images of each run that has no summary yet, in a worker process. If that fails, for example
 * because the data is missing, the report omits the plots.
 */
async function summarise(
  folders: readonly string[],
  threads: number | undefined,
  device: string,
  plugin?: readonly string[],
): Promise<number> {
  for (const folder of folders) {
    if (!lacksSummary(folder)) continue;
    const options = { model: folder, device, plugin, out: join(folder, SUMMARY_FILE), threads };
    const code = await taskCommand((context) => runTask('summarise', options, context));
    if (code === EXIT.INTERRUPTED) return code;
    if (code !== EXIT.OK) process.stderr.write(`The report of ${folder} has no embedding plots.\n`);
  }
  return EXIT.OK;
}

function priceOf(text: string): number {
  const price = Number(text);
  if (text.trim() !== '' && Number.isFinite(price) && price >= 0) return price;
  throw new UsageError(`--hourly-price: expected the price of one worker per hour, such as 2.50, got '${text}'`);
}
