import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CIRCLET_VERSION } from '@circlet/common';
import { publishFolder } from '@circlet/common/internal';
import { writeFileSync } from '@circlet/common/internal/files';
import { colourFile } from '@circlet/dashboard';
import { type ComposedReport, composeReport, pngOf, type RunFacts } from '@circlet/report';
import { minuteOf } from './run-settings.ts';

const PAGE_FILE = 'index.html';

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
 * Writes a page and its plots. The earlier page stays if that fails.
 *
 * @returns The page's path.
 * @throws UsageError when the folder cannot be written
 */
export async function writePage(
  { page, pictures }: ComposedReport,
  { folder, withPng, files = {} }: WritePageOptions,
): Promise<string> {
  const pngs = (withPng ? pictures : []).map(async ({ name, svg }) => [`${name}.png`, await pngOf(svg)] as const);
  const contents = new Map<string, string | Uint8Array>([
    ...pictures.map(({ name, svg }) => [`${name}.svg`, svg] as const),
    ...(await Promise.all(pngs)),
    [PAGE_FILE, page],
    ...Object.entries(files),
  ]);
  await publishFolder(folder, 'figures.json' in files ? 'figures' : 'report', (draft) => {
    for (const [name, content] of contents) writeFileSync(join(draft, name), content);
  });
  return join(folder, PAGE_FILE);
}
