import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CIRCLET_VERSION, UsageError } from '@circlet/common';
import { bucketLimitOf, sealOf } from '@circlet/common/internal';
import { mkdirSync, rmSync, writeFileSync } from '@circlet/common/internal/files';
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

/**
 * Writes a page and its plots atomically, into a temporary folder that then replaces the old one. A mounted
 * bucket may not rename a folder, so they are written in place there.
 *
 * @returns The page's path.
 * @throws UsageError when the folder holds other files or cannot be written
 */
export async function writePage(
  { page, pictures }: ComposedReport,
  { folder, withPng, files = {} }: WritePageOptions,
): Promise<string> {
  assertReplaceable(folder, 'figures.json' in files);
  const partial = bucketLimitOf(dirname(folder), 'once') === null ? `${folder}.${process.pid}.partial` : folder;
  const former = `${folder}.${process.pid}.former`;
  try {
    rmSync(partial, { recursive: true, force: true });
    mkdirSync(dirname(folder), { recursive: true });
    mkdirSync(partial);
    for (const { name, svg } of pictures) writeFileSync(join(partial, `${name}.svg`), svg);
    const asPng = withPng ? pictures : [];
    await Promise.all(
      asPng.map(async ({ name, svg }) => writeFileSync(join(partial, `${name}.png`), await pngOf(svg))),
    );
    for (const [name, text] of Object.entries(files)) writeFileSync(join(partial, name), text);
    writeFileSync(join(partial, PAGE_FILE), page + sealOf(page));
    if (partial !== folder) {
      if (existsSync(folder)) renameSync(folder, former);
      renameSync(partial, folder);
      rmSync(former, { recursive: true, force: true });
    }
  } catch (cause) {
    removePartial(partial);
    throw new UsageError(
      `cannot write the report to ${folder}: ${(cause as Error).message}; free some space or choose another folder with --out`,
      { cause },
    );
  }
  return join(folder, PAGE_FILE);
}

/** Removes the temporary folder. Errors are ignored, because the caller reports the original one. */
function removePartial(partial: string): void {
  try {
    rmSync(partial, { recursive: true, force: true });
  } catch {
    // The folder was never created.
  }
}
