// Finds what each column of a table of images means (its role). In the header `File Name,person_id`, the first column
// has the role `path` and the second `label`. Names are compared as keys: in lower case and without punctuation.
import { isImageName } from '../../core/file-names.ts';
import { READER_VERSION } from '../../core/reader-version.ts';
import { DataOptionsError, DataTableError } from '../../errors.ts';

/** Maps a role (a column's meaning, such as `label`) to a column's name or number from 1. '' switches the role off. */
export type ColumnNames = Readonly<Record<string, string | number>>;

/** Each facial landmark has two usual spellings, of which the first names its roles. */
const LANDMARKS = [
  ['lefteye', 'eyeleft'],
  ['righteye', 'eyeright'],
  ['nose', 'nosetip'],
  ['leftmouth', 'mouthleft'],
  ['rightmouth', 'mouthright'],
] as const;

/** The ten roles of the landmark coordinates, in the order that face alignment takes them. */
export const LANDMARK_ROLES: readonly string[] = LANDMARKS.flatMap(([name]) => [`${name}x`, `${name}y`]);

const words = (text: string): string[] => text.split(' ');
const withBoxPrefixes = (text: string): string[] => words(text).flatMap((name) => [`bbox${name}`, `box${name}`, name]);

/** The usual names for each role, best first, in lower case and without punctuation. */
const USUAL_NAMES: Readonly<Record<string, readonly string[]>> = {
  path: words(
    'path filepath imagepath imgpath relativepath relpath fullpath paths filepaths imagepaths filename imagefilename imagefile ' +
      'imgfile file fname filenames files image img imagename imgname images photo picture',
  ),
  label: words(
    'label labels identity identityid personid pid person individualid individual subjectid subject vehicleid productid itemid ' +
      'landmarkid labelgroup labelid labelname class classid classname classindex classlabel classes category categoryid target',
  ),
  split: words('split splits partition subset set dataset phase stage usage mode'),
  camera: words('camera cameraid camid cam'),
  isquery: ['isquery'],
  isgallery: ['isgallery'],
  istrain: words('istrain istraining istrainingimage istrainingimg'),
  isvalid: words('isvalid isval isvalidation'),
  istest: ['istest'],
  x1: withBoxPrefixes('x1 xmin left x'),
  y1: withBoxPrefixes('y1 ymin top y'),
  x2: withBoxPrefixes('x2 xmax right'),
  y2: withBoxPrefixes('y2 ymax bottom'),
  width: withBoxPrefixes('w width'),
  height: withBoxPrefixes('h height'),
  box: words('bbox box boundingbox'),
  xywh: words('xywh bboxxywh boxxywh'),
  xyxy: words('xyxy bboxxyxy boxxyxy'),
  landmarks: words('landmarks landmark kps keypoints lmk'),
  // This adds the ten landmark roles, such as lefteyex: ['lefteyex', 'eyeleftx', 'landmark1x', 'lm1x'].
  ...Object.fromEntries(
    LANDMARKS.flatMap((names, index) =>
      ['x', 'y'].map((axis) => [
        `${names[0]}${axis}`,
        [...names, `landmark${index + 1}`, `lm${index + 1}`].map((name) => `${name}${axis}`),
      ]),
    ),
  ),
};

/** These names are ambiguous, so they are used for the path or the label only if no other column has that role. */
const FALLBACK_NAMES = {
  path: words('imageid imgid name id'),
  label: words('id name sku product species breed'),
} as const;

/** The columns of a table by role. */
export interface Columns {
  /** The index of each role's column. */
  readonly byRole: ReadonlyMap<string, number>;
  /** Other columns that could be the label. The table is ambiguous unless they group the rows in the same way. */
  readonly rivalLabels: readonly number[];
  /** Whether the label column's name, such as `name` or `id`, could mean something else. */
  readonly isLabelTentative: boolean;
  /** Whether the split column's name, such as `set`, could mean something else. */
  readonly isSplitTentative: boolean;
}

function keyOf(name: string): string {
  const lowerCase = name.normalize('NFC').toLowerCase();
  return lowerCase.replace(/[^\p{L}\p{N}]/gu, '');
}

/** Returns the names by role, also for `--columns` text such as `path=file,label=sku`. @throws DataOptionsError */
export function columnNamesOf(names: ColumnNames | string = {}): ColumnNames {
  if (typeof names !== 'string') return names;
  const entries = names.split(/,(?=[^,]*=)/).map((entry) => {
    const [, role, name = ''] = /^([^=]+)=(.*)$/.exec(entry) ?? [];
    if (role !== undefined) return [role.trim(), name.trim()] as const;
    throw new DataOptionsError([`--columns takes ROLE=NAME pairs such as path=file,label=sku, got '${entry}'`]);
  });
  return Object.fromEntries(entries);
}

/** Counts how many of the two required columns, path and label, a header has. */
export function countRequired(header: readonly string[], names: ColumnNames): number {
  const { byRole } = matchColumns(header, names);
  return Number(byRole.has('path')) + Number(byRole.has('label'));
}

/** Tells whether a header has a column that was named as the label, or whose name can mean nothing else. */
export function hasCertainLabel(header: readonly string[], names: ColumnNames): boolean {
  return !matchColumns(header, names).isLabelTentative;
}

/** Names the columns of a table without a header by their numbers. Of two columns, one is the path and the other the label. */
export function headerForData(cells: readonly string[]): string[] | null {
  const pathColumn = cells.findIndex((cell) => isImageName(cell, READER_VERSION));
  if (pathColumn < 0 || cells.length < 2) return null;
  return cells.map((_, index) => (index === pathColumn ? 'path' : cells.length === 2 ? 'label' : String(index + 1)));
}

/** @throws DataTableError if a required or a named column is missing; DataOptionsError for an unknown role */
export function findColumns(
  path: string,
  header: readonly string[],
  names: ColumnNames,
  required: readonly string[],
): Columns {
  const columns = matchColumns(header, names);
  const available = header.length === 0 ? 'It is empty' : `Its columns are: ${header.slice(0, 30).join(', ')}`;
  for (const [role, name] of Object.entries(names)) {
    if (name === '' || columns.byRole.has(roleOf(role))) continue;
    throw new DataTableError(path, `It has no column "${name}". ${available}. Correct --columns=${role}=NAME.`);
  }
  const missing = required.filter((role) => !columns.byRole.has(role));
  if (missing.length > 0) {
    const flag = `--columns=${missing.map((role) => `${role}=NAME`).join(',')}`;
    throw new DataTableError(path, `No ${missing.join(' or ')} column was recognized. ${available}. Use ${flag}.`);
  }
  return columns;
}

function roleOf(text: string): string {
  const key = keyOf(text);
  const roles = Object.keys(USUAL_NAMES);
  const role = roles.includes(key) ? key : roles.find((other) => USUAL_NAMES[other]?.includes(key));
  if (role !== undefined) return role;
  throw new DataOptionsError([`--columns has no role '${text}'; the roles are ${roles.join(', ')}`]);
}

/** Assigns columns to roles: first those that the user named, then by the usual names, and last by the fallbacks. */
function matchColumns(header: readonly string[], names: ColumnNames): Columns {
  const keys = header.map(keyOf);
  const byRole = new Map<string, number>();
  const explicit = new Map(Object.entries(names).map(([role, name]) => [roleOf(role), String(name)]));
  for (const [role, name] of explicit) {
    if (name === '') continue;
    // The user may give a column's exact name, its name without case and punctuation, or its number from 1.
    const candidates = [header.indexOf(name), keys.indexOf(keyOf(name)), Number(name) - 1];
    const column = candidates.find((index) => header[index] !== undefined);
    if (column !== undefined) byRole.set(role, column);
  }
  const freeColumns = (usual: readonly string[]): number[] =>
    usual
      .flatMap((name) => keys.flatMap((key, index) => (key === name ? [index] : [])))
      .filter((index) => ![...byRole.values()].includes(index));
  // This writes an open role's best free column to `byRole`, and returns the runners-up. Earlier claims win.
  const claimBestColumn = (role: string, usual: readonly string[]): number[] => {
    const [column, ...runnersUp] = byRole.has(role) || explicit.has(role) ? [] : freeColumns(usual);
    if (column !== undefined) byRole.set(role, column);
    return runnersUp;
  };
  // With a fifth point, the columns x1, y1, …, x5, y5 are the landmarks, and not a box.
  if (keys.includes('x5') && keys.includes('y5')) {
    const numbered = words('x1 y1 x2 y2 x3 y3 x4 y4 x5 y5');
    LANDMARK_ROLES.forEach((role, index) => claimBestColumn(role, [numbered[index] as string]));
  }
  // The label is claimed before the loop, because only its runners-up are needed.
  const labelRunnersUp = claimBestColumn('label', USUAL_NAMES['label'] ?? []);
  for (const [role, usual] of Object.entries(USUAL_NAMES)) claimBestColumn(role, usual);
  claimBestColumn('path', FALLBACK_NAMES.path);
  const isLabelTentative = !byRole.has('label'); // This is read before the next line tries the ambiguous names.
  const fallbackRunnersUp = claimBestColumn('label', FALLBACK_NAMES.label);
  const keyOfRole = (role: string): string | undefined => keys[byRole.get(role) ?? -1];
  const isPlainLabel = /^labels?$/.test(keyOfRole('label') ?? '');
  return {
    byRole,
    // A column named `label` or `labels` wins outright, unless another column has the same name.
    rivalLabels: [...labelRunnersUp, ...fallbackRunnersUp].filter(
      (index) => !isPlainLabel || keys[index] === keyOfRole('label'),
    ),
    isLabelTentative,
    isSplitTentative: !explicit.has('split') && keyOfRole('split') !== 'split',
  };
}
