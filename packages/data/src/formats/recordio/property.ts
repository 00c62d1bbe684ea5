import { existsSync } from 'node:fs';
import { dirname, extname, join } from 'node:path';
import { textLines } from '../../core/text-lines.ts';

/**
 * Compares the number of classes with InsightFace's `property` file, whose first line is `classes,height,width`. If
 * they disagree, the records count.
 *
 * @returns Warnings for the user.
 */
export async function readProperty(path: string, numClasses: number): Promise<string[]> {
  const property = join(extname(path) === '.rec' ? dirname(path) : path, 'property');
  if (!existsSync(property)) return [];
  for await (const { text } of textLines(property, 'a property file')) {
    const declared = /^\s*(\d+)\s*,/.exec(text)?.[1];
    if (declared === undefined) return ['property: its first line is not classes,height,width and is ignored'];
    return Number(declared) === numClasses ? [] : [`property says ${declared} classes, the records have ${numClasses}`];
  }
  return [];
}
