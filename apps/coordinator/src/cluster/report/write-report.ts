import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { CIRCLET_VERSION, removePartials, UsageError } from '@circlet/common';
import { outputLimitOf, partialOf, pathsIn, sealOf, writeToBucket } from '@circlet/common/internal';
import { mkdirSync, rmSync, writeFileSync, writeRemedy } from '@circlet/common/internal/files';
import { tryRemove } from '@circlet/common/internal/folders';
import { renameSync } from '@circlet/common/system';
import { colourFile } from '@circlet/dashboard';
import { type ComposedReport, composeReport, pngOf, type RunFacts } from '@circlet/report';
import { assertReplaceable, PAGE_FILE } from './report-folder.ts';
import { minuteOf } from './run-settings.ts';

export interface WriteReportOptions {
  /** The report's folder. An earlier report in it is replaced. */
  readonly folder: string;
  readonly hourlyPrice: number | null;
  /** Whether plots are also written as PNG, which takes 0.1 s each, or seconds for those with hundreds of images. */
  readonly withPng: boolean;
  readonly now: Date;
}

/** Writes the HTML report of one or more runs with its plots, and returns the page's path. @throws UsageError */
export async function writeReport(runs: readonly RunFacts[], options: WriteReportOptions): Promise<string> {
  const { folder, hourlyPrice, withPng, now } = options;
  return await writePage(composeReport(runs, { ...pageStyle(now), hourlyPrice }), { folder, withPng });
}

/** Returns a report's style sheet and footer. */
export function pageStyle(now: Date): { readonly styleSheet: string; readonly made: string } {
  const made = `Made by circlet ${CIRCLET_VERSION} at ${minuteOf(now.toISOString())}.`;
  return { styleSheet: readFileSync(colourFile, 'utf8'), made };
}

export interface WritePageOptions extends Pick<WriteReportOptions, 'folder' | 'withPng'> {
  /** Further JSON files, by name. */
  readonly files?: Readonly<Record<string, string>>;
}

type Contents = ReadonlyMap<string, string | Uint8Array>;

/**
 * Writes a page and its plots. The earlier page stays if that fails.
 *
 * @returns The page's path.
 * @throws UsageError when the folder holds other files or cannot be written
 */
export async function writePage(
  { page, pictures }: ComposedReport,
  { folder, withPng, files = {} }: WritePageOptions,
): Promise<string> {
  assertReplaceable(folder, 'figures.json' in files);
  const isInBucket = outputLimitOf(join(folder, PAGE_FILE)) !== null;
  const pngs = (withPng ? pictures : []).map(async ({ name, svg }) => [`${name}.png`, await pngOf(svg)] as const);
  const contents: Contents = new Map<string, string | Uint8Array>([
    ...pictures.map(({ name, svg }) => [`${name}.svg`, svg] as const),
    ...(await Promise.all(pngs)),
    [PAGE_FILE, page + sealOf(page)],
    ...Object.entries(files),
  ]);
  try {
    if (isInBucket) await replaceEachFile(folder, contents);
    else replaceFolder(folder, contents);
  } catch (cause) {
    throw new UsageError(
      `cannot write the report to ${folder}: ${(cause as Error).message}; ${writeRemedy(cause)}, or choose another folder with --out`,
      { cause },
    );
  }
  return join(folder, PAGE_FILE);
}

function replaceFolder(folder: string, contents: Contents): void {
  const [partial, former] = [partialOf(folder), partialOf(folder)];
  using _cleanUp = { [Symbol.dispose]: () => void tryRemove(partial, /* recursive */ true) };
  mkdirSync(partial, { recursive: true });
  for (const [name, content] of contents) writeFileSync(join(partial, name), content);
  if (existsSync(folder)) renameSync(folder, former);
  renameSync(partial, folder);
  rmSync(former, { recursive: true, force: true });
}

/** A mounted bucket renames no folder. */
async function replaceEachFile(folder: string, contents: Contents): Promise<void> {
  mkdirSync(folder, { recursive: true });
  for (const [name, content] of contents) await writeToBucket(join(folder, name), () => content);
  for (const path of pathsIn(folder)) if (!contents.has(basename(path))) rmSync(path);
  removePartials(folder);
}
