import { readable } from '@circlet/common';
import type { Item } from '../contract.ts';
import { DataOptionsError } from '../errors.ts';
import { fileNameOf } from './file-names.ts';

/** This is the identity and the camera that a file name encodes. */
export interface NameLabel {
  readonly identity: string;
  readonly camera: string | undefined;
}

/** Returns null for a path that does not follow the naming scheme. */
export type NameReader = (path: string) => NameLabel | null;

/** This matches 0000_000_01_0303morning_0008_0.jpg. */
export const MSMT17_NAME: RegExp = /^(\d{4})_\d{3}_(\d{2})_\d{4}(?:morning|noon|afternoon)_/;

const REID_SCHEMES: readonly RegExp[] = [
  // Market-1501, DukeMTMC-reID and VeRi-776: 0002_c1s1_000451_03.jpg, 0005_c2_f0046985.jpg, 0002_c002_00030600_0.jpg
  /^(-1|\d{1,6})_c(?:am)?(\d{1,4})(?:s\d|[_.])/i,
  MSMT17_NAME,
  // CUHK03: 2_037_1_04.png, where the camera pair and the number within it identify the person
  /^([1-5]_\d{3})_([12])_\d{2}\./,
];

/** Returns the reader of the re-identification naming scheme that most paths follow, or null if there is none. */
export function recognizeNames(paths: readonly string[]): NameReader | null {
  const scheme = REID_SCHEMES.find(
    (pattern) => paths.reduce((count, path) => count + Number(pattern.test(fileNameOf(path))), 0) > paths.length / 2,
  );
  if (scheme === undefined) return null;
  return (path) => {
    const [, identity, camera] = scheme.exec(fileNameOf(path)) ?? [];
    return identity === undefined ? null : { identity, camera: String(Number(camera)) };
  };
}

/**
 * Returns the reader for a user's pattern. The identity is the group `id`, or else the first group, and the camera is the group
 * `camera`, or else the second. A pattern with `/` is matched against the whole path, any other against the file name.
 *
 * @throws DataOptionsError if it is not a regular expression with a group
 */
export function patternReader(option: string, pattern: string | RegExp): NameReader {
  const expression = compile(option, pattern);
  const matchesFullPath = expression.source.includes('\\/');
  return (path) => {
    const match = expression.exec((matchesFullPath ? path : fileNameOf(path)).normalize('NFC'));
    if (match === null) return null;
    // The identity's group may be named `identity`, `id` or `label`, and the camera's `camera` or `cam`.
    const { id, label, identity = id ?? label, cam, camera = cam } = match.groups ?? {};
    if (identity !== undefined) return { identity, camera };
    return match[1] === undefined ? null : { identity: match[1], camera: match[2] };
  };
}

function compile(option: string, pattern: string | RegExp): RegExp {
  // Python spells a named group (?P<id>…).
  const source = typeof pattern === 'string' ? pattern.normalize('NFC').replaceAll('(?P<', '(?<') : pattern.source;
  let expression: RegExp;
  try {
    expression = new RegExp(source, typeof pattern === 'string' ? '' : pattern.flags.replace(/[gy]/g, ''));
  } catch (error) {
    throw new DataOptionsError([`${option} is not a regular expression (${(error as Error).message})`]);
  }
  // With an empty alternative the expression always matches, and the match has a slot for each group.
  if (new RegExp(`${source}|`, expression.flags).exec('')?.length === 1) {
    throw new DataOptionsError([`${option} '${source}' needs a group in parentheses, as in '^(\\d+)_'`]);
  }
  return expression;
}

/**
 * Returns a warning if the pattern that reads cameras from file names left images without one.
 *
 * @param pattern - A string is the user's flag and must match. A RegExp comes from code that tries it on any folder.
 * @throws DataOptionsError if a pattern given as a string matches no image
 */
export function checkCameraPattern(pattern: string | RegExp | undefined, items: Iterable<Item>): string[] {
  if (pattern === undefined) return [];
  const examples: string[] = [];
  let [numImages, numUnmatched] = [0, 0];
  for (const { id, sourceIndex } of items) {
    numImages++;
    if (sourceIndex !== undefined) continue;
    numUnmatched++;
    if (numUnmatched <= 3) examples.push(readable(id, 100));
  }
  if (numUnmatched === 0) return [];
  const names = examples.join(', ');
  if (numUnmatched === numImages && typeof pattern === 'string') {
    throw new DataOptionsError([
      `--camera-pattern '${pattern}' matches none of the file names, such as ${names}. Correct it or leave it out`,
    ]);
  }
  return [`${numUnmatched} of ${numImages} images do not match the camera pattern and have no camera: ${names}`];
}
