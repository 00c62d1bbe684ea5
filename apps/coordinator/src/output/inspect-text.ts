import { readable } from '@circlet/common';
import type { ContactSheet, DuplicateImage, SkippedFiles, SplitSummary } from '@circlet/data';

/** What `circlet inspect` found out, which is also what `--json` prints. */
export interface Inspection {
  readonly name: string;
  /** How the labels were found, such as from class folders. It is null for a format that has only one way. */
  readonly layout: string | null;
  readonly images: number;
  readonly classes: number;
  readonly cameras: readonly string[];
  readonly splits: readonly SplitSummary[];
  /** The number of classes that a run would both train and evaluate. */
  readonly trainedClasses: number;
  readonly skipped: readonly SkippedFiles[];
  /** Warnings that qualify any metric on the data, for example that images were skipped. */
  readonly caveats: readonly string[];
  /** Groups of identical images in several splits, or null if they were not looked for. */
  readonly duplicates: readonly (readonly DuplicateImage[])[] | null;
  /** The contact sheet: an image file with a row of sample images for each of some classes. */
  readonly sheet: Omit<ContactSheet, 'jpeg'> & { readonly path: string };
}

const MAX_EXAMPLES = 5;

export function inspectionLines(inspection: Inspection): string[] {
  const { name, layout, images, classes, cameras, splits, trainedClasses, caveats, duplicates, sheet } = inspection;
  const warnings = [
    ...(classes < 2 ? ['There is only one class, so the data can be embedded but not trained or evaluated.'] : []),
    ...(trainedClasses > 0 ? [`${trainedClasses} evaluated classes are also trained, so they are not held out.`] : []),
    ...caveats,
    ...sheet.corrupt.slice(0, MAX_EXAMPLES).map(({ id, reason }) => readable(`corrupt image ${id}: ${reason}`, 300)),
  ];
  return [
    `${readable(name, 200)}: ${images} images of ${classes} classes`,
    ...(layout === null ? [] : [`Layout: ${readable(layout, 400)}`]),
    ...(cameras.length === 0 ? [] : [`Cameras: ${someOf(cameras)}`]),
    '',
    row(['split', 'images', 'classes', 'class size: min', 'median', 'max']),
    ...splits.map((split) =>
      row([split.name, split.images, split.classes, split.minClassSize, split.medianClassSize, split.maxClassSize]),
    ),
    '',
    ...splits.map(({ name: split, classSizes }) => `Smallest classes of ${split}: ${smallestOf(classSizes)}`),
    '',
    ...(warnings.length === 0 ? ['No file was skipped.'] : warnings),
    ...(duplicates === null ? [] : duplicateLines(duplicates)),
    '',
    `Contact sheet: ${sheet.path}`,
    ...splits.map(({ name: split }) => {
      const names = sheet.rows.filter((shown) => shown.split === split).map(({ className }) => readable(className, 40));
      return `  ${names.length} rows of ${split}: ${names.join(', ')}`;
    }),
  ];
}

function duplicateLines(groups: readonly (readonly DuplicateImage[])[]): string[] {
  if (groups.length === 0) return ['No image is a duplicate of one in another split.'];
  return [
    `Images with a duplicate in another split, which can inflate the metrics: ${groups.length}`,
    ...groups.slice(0, MAX_EXAMPLES).map((group) => `  ${someOf(group.map(({ id, split }) => `${id} (${split})`))}`),
  ];
}

function smallestOf(classSizes: SplitSummary['classSizes']): string {
  const bySize = Object.entries(classSizes).sort(([, a], [, b]) => a - b);
  return someOf(bySize.slice(0, MAX_EXAMPLES).map(([name, size]) => `${name} (${size})`));
}

function someOf(names: readonly string[]): string {
  const shown = names.slice(0, MAX_EXAMPLES).map((name) => readable(name, 120));
  return `${shown.join(', ')}${names.length > shown.length ? ` and ${names.length - shown.length} more` : ''}`;
}

function row([name, ...figures]: readonly (string | number)[]): string {
  return String(name).padEnd(11) + figures.map((figure, at) => String(figure).padStart(at === 2 ? 18 : 9)).join('');
}
