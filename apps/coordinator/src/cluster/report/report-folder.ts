import { join, resolve } from 'node:path';
import { assertOwnOutput, pathsIn } from '@circlet/common/internal';

/** The name of the page in a report's folder. */
export const PAGE_FILE = 'index.html';

/** The whole folder is replaced, so each of its files must be an earlier report's. @throws UsageError */
export function assertReplaceable(folder: string, isOfFigures: boolean): void {
  const page = join(folder, PAGE_FILE);
  const values = isOfFigures ? [join(folder, 'figures.json')] : [];
  const mark = isOfFigures ? /<title>Figures of the Circle loss paper/ : /Circlet report<\/title>/;
  assertOwnOutput('--out', page, { mark, companions: values });
  for (const path of pathsIn(folder)) {
    if ([page, ...values].some((own) => resolve(own) === path)) continue;
    // A PNG is a plot if its SVG is one.
    const plot = { mark: /^<svg [^>]* font-family="Inter, system-ui, 'DejaVu Sans'/, companions: [path] };
    assertOwnOutput('--out', path.replace(/\.png$/, '.svg'), plot);
  }
}
