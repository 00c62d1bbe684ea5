import { formatCount, listSome, readable } from '@circlet/common';
import type { ContactSheet, DuplicateImage, SkippedFiles, SplitSummary } from '@circlet/data';
import type { DoubtfulPhoto } from '@circlet/data/faces';
import type { TaskResult } from '@circlet/worker/tasks';

type Copy = DuplicateImage & { readonly class: string };

/** What `circlet inspect` found out, which is also what `--json` prints. */
export interface Inspection {
  readonly name: string;
  /** How the labels were found, such as from class folders. It is null for a format that has only one way. */
  readonly layout: string | null;
  readonly images: number;
  readonly classes: number;
  readonly cameras: readonly string[];
  /** The numbers of the data set's own verification pairs, or null if it has none. */
  readonly pairs: { readonly same: number; readonly different: number } | null;
  readonly splits: readonly SplitSummary[];
  /** A sentence on how the data was split. It is null if the data has splits of its own. */
  readonly splitNote: string | null;
  /** The number of classes that a run would both train and evaluate. */
  readonly trainedClasses: number;
  readonly skipped: readonly SkippedFiles[];
  /** Warnings that qualify any metric on the data, for example that images were skipped. */
  readonly caveats: readonly string[];
  /** The photos that show no face or several, or null if faces were not looked for. */
  readonly doubtfulFaces: readonly DoubtfulPhoto[] | null;
  /** The groups of images that are copies of each other, or null if they were not looked for. */
  readonly copies: readonly (readonly Copy[])[] | null;
  /** The groups of `copies` that span several splits. */
  readonly duplicates: readonly (readonly DuplicateImage[])[] | null;
  /** The contact sheet: an image file with a row of sample images for each of some classes. */
  readonly sheet: Omit<ContactSheet, 'jpeg'> & { readonly path: string };
}

const MAX_EXAMPLES = 5;
const MAX_WRONG_LABELS = 10;

/** Formats the result of `circlet inspect`: the data set's size and layout, a table of its splits, and warnings. */
export function inspectionLines(inspection: Inspection): string[] {
  const { name, layout, images, classes, cameras, pairs, splits, splitNote, trainedClasses, caveats, copies, sheet } =
    inspection;
  const { doubtfulFaces } = inspection;
  const warnings = [
    ...(classes < 2 ? ['There is only one class, so the data can be embedded but not trained or evaluated.'] : []),
    ...(trainedClasses > 0 ? [`${trainedClasses} evaluated classes are also trained, so they are not held out.`] : []),
    ...caveats,
    ...sheet.corrupt.slice(0, MAX_EXAMPLES).map(({ id, reason }) => readable(`unreadable image ${id}: ${reason}`, 300)),
  ];
  return [
    `${readable(name, 200)}: ${images} images of ${classes} classes`,
    ...(layout === null ? [] : [`Layout: ${readable(layout, 400)}`]),
    ...(cameras.length === 0 ? [] : [`Cameras: ${listSome(cameras)}`]),
    ...(pairs === null ? [] : [`Pairs that evaluate verifies: ${pairs.same} same and ${pairs.different} different`]),
    '',
    row(['split', 'images', 'classes', 'class size: min', 'median', 'max']),
    ...splits.map((split) =>
      row([split.name, split.images, split.classes, split.minClassSize, split.medianClassSize, split.maxClassSize]),
    ),
    ...(splitNote === null ? [] : [splitNote]),
    '',
    ...splits.map(({ name: split, classSizes }) => `Smallest classes of ${split}: ${smallestOf(classSizes)}`),
    '',
    ...(warnings.length === 0 ? ['No file was skipped.'] : warnings),
    // Null means that no face detection ran, and an empty list that every photo has exactly one face.
    ...(doubtfulFaces === null
      ? []
      : [
          doubtfulFaces.length === 0
            ? 'No photo shows several faces, or none.'
            : '--json lists all photos with no face or several.',
        ]),
    ...(copies === null ? [] : copyLines(copies)),
    '',
    `Contact sheet: ${sheet.path}`,
    ...splits.map(({ name: split }) => {
      const names = sheet.rows.filter((shown) => shown.split === split).map(({ className }) => readable(className, 40));
      return `  ${names.length} rows of ${split}: ${names.join(', ')}`;
    }),
  ];
}

/** Returns whether the images of a group are in several splits or classes. */
export function differ(group: readonly Copy[], key: 'split' | 'class'): boolean {
  return group.some((image) => image[key] !== group[0]?.[key]);
}

function copyLines(groups: readonly (readonly Copy[])[]): string[] {
  if (groups.length === 0) return ['No image is a copy of another.'];
  const numCopies = groups.reduce((sum, { length }) => sum + length - 1, 0);
  const kinds = [
    ['in several splits', groups.filter((group) => differ(group, 'split'))],
    ['in several classes, so a label may be wrong', groups.filter((group) => differ(group, 'class'))],
    ['within one class and split', groups.filter((group) => !differ(group, 'split') && !differ(group, 'class'))],
  ] as const;
  return [
    `Exact, resized or re-encoded copies of other images: ${formatCount(numCopies)}. --json lists them all.`,
    ...kinds
      .filter(([, { length }]) => length > 0)
      .flatMap(([where, groupsOfKind]) => [
        `  Pictures with copies ${where}: ${formatCount(groupsOfKind.length)}`,
        ...groupsOfKind
          .slice(0, MAX_EXAMPLES)
          .map((group) => `    ${listSome(group.map(({ id, split }) => `${id} (${split})`))}`),
      ]),
  ];
}

/** Lists the first of the images that look more like another class than like their own. */
export function wrongLabelLines({ checked, images, page }: TaskResult<'check-labels'>): string[] {
  if (images.length === 0)
    return [`None of the ${formatCount(checked)} images looks more like another class than like its own.`];
  return [
    `${formatCount(images.length)} of ${formatCount(checked)} images look more like another class than like their own. Most likely wrong:`,
    ...images.slice(0, MAX_WRONG_LABELS).map((image) => {
      const own = `${image.class} (similarity ${image.ownSimilarity.toFixed(2)})`;
      const suggested = `${image.suggestedClass} (${image.suggestedSimilarity.toFixed(2)})`;
      return `  ${readable(`${image.id}: labelled ${own}, looks like ${suggested}`, 400)}`;
    }),
    `Pictures: ${page}`,
  ];
}

function smallestOf(classSizes: SplitSummary['classSizes']): string {
  const bySize = Object.entries(classSizes).sort(([, a], [, b]) => a - b);
  return listSome(bySize.slice(0, MAX_EXAMPLES).map(([name, size]) => `${name} (${size})`));
}

function row([name, ...figures]: readonly (string | number)[]): string {
  // The third figure has the long heading `class size: min`.
  return String(name).padEnd(11) + figures.map((figure, at) => String(figure).padStart(at === 2 ? 18 : 9)).join('');
}
