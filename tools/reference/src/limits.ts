import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { projectFolders } from '../../nx-plugin/workspace.mjs';
import { code, page, ROOT, table } from './markdown.ts';

export async function limitsPage(): Promise<string> {
  const sections = [...Map.groupBy(limitFiles(), (file) => file.split('/')[1] ?? '')].map(async ([project, files]) => [
    `## ${project}`,
    table(['Limit', 'Value', 'Description'], (await Promise.all(files.map(rowsOf))).flat()),
  ]);
  return page('Input limits', "the constants in each package's `limits.ts`", [
    'Circlet checks the size of each file, message and image before it allocates memory for it. [Error codes](errors.md) explains the codes.',
    ...(await Promise.all(sections)).flat(),
  ]);
}

function limitFiles(): string[] {
  const sources = projectFolders().map((project) => join(project, 'src'));
  return sources.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((file) => basename(file) === 'limits.ts')
      .toSorted()
      .map((file) => join(folder, file)),
  );
}

/** The values come from the module, and the descriptions from the doc comments in its source. */
async function rowsOf(file: string): Promise<string[][]> {
  const values = (await import(join(ROOT, file))) as Readonly<Record<string, number>>;
  const source = readFileSync(join(ROOT, file), 'utf8');
  const constants = source.matchAll(/(?:\/\*\*((?:(?!\*\/).)*)\*\/\n)?export const (\w+)/gs);
  return [...constants].map(([, comment, name = '']) => {
    if (comment === undefined) throw new Error(`${name} in ${file} needs a doc comment for the reference.`);
    return [code(name), formatValue(name, values[name] ?? NaN), comment.replace(/\n \*/g, '').trim()];
  });
}

function formatValue(name: string, value: number): string {
  if (!name.endsWith('_BYTES')) return value.toLocaleString('en-US');
  const units = ['bytes', 'KiB', 'MiB', 'GiB'];
  const power = units.findLastIndex((_, index) => value % 1024 ** index === 0);
  return `${(value / 1024 ** power).toLocaleString('en-US')} ${units[power]}`;
}
