import type { ImageDataset } from '../../src/index.ts';
import { type TempFolder, tempFolder } from './files.ts';

/** Creates a folder with these files. A file that is given by its path alone holds that path. */
export async function tree(
  paths: readonly string[],
  files: Readonly<Record<string, string | Uint8Array>> = {},
): Promise<TempFolder> {
  const folder = await tempFolder();
  for (const path of paths) await folder.write(path, path);
  for (const [path, contents] of Object.entries(files)) await folder.write(path, contents);
  return folder;
}

/** Returns `ID CLASS [SPLIT] [cCAMERA]` for each image. */
export function labelsOf({ items, classes, sources }: ImageDataset): string[] {
  return items.map(({ id, classIndex, part, sourceIndex }) =>
    [id, classes[classIndex], part, sourceIndex === undefined ? undefined : `c${sources[sourceIndex]}`]
      .filter((text) => text !== undefined)
      .join(' '),
  );
}

/** Returns the number of skipped entries for each reason. */
export function skipCounts({ skipped = [] }: ImageDataset): Record<string, number> {
  return Object.fromEntries(skipped.map(({ reason, count }) => [reason, count]));
}
