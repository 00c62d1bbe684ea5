// An image's label is derived from its path in three steps. Take `train/ada/visit1/x.jpg`:
// 1. The data set's layout gives a rule (a `Labeling`), which finds the split `train` and the folder `ada/visit1`.
// 2. The class level decides whether the class is `ada` or `ada/visit1`.
// 3. The image is dropped if its class has a name such as `unknown`.
// These rules have versions, so that a resumed run keeps the labels with which it began.
import { DataLayoutError, DataOptionsError } from '../errors.ts';
import { hasRecurringNumbers, readFolders } from './class-level.ts';
import { parentOf } from './file-names.ts';
import type { ImageDataset } from './image-dataset.ts';
import { chooseLayout, classFolders, type ImageLabel, type Labeling, type LayoutOptions } from './layout.ts';
import { READER_VERSION, type ReaderOptions } from './reader-version.ts';
import type { SkipLog } from './skipped-files.ts';
import { resolveSplitRoles } from './split-names.ts';
import { isDistractor, type UnknownLabelOptions, unknownLabelTest } from './unknown-labels.ts';

/** `allowLooseImages` makes labels optional: it accepts images outside any class folder. */
type Options = ReaderOptions & LayoutOptions & UnknownLabelOptions & { readonly allowLooseImages?: boolean };

const NEEDS_NEW_READER =
  'the existing output or run keeps reader version 1, which has no layouts or name patterns. ' +
  'For embed and prepare, give a new output path. For training, start a new run with --set=data.readerVersion=3';

/** This labels each image by its folder, and also accepts images at the root, whose class name is ''. */
const anyFolder: Labeling = { ...classFolders, labelOf: (path) => ({ className: parentOf(path) }) };

interface LabeledImages extends Pick<ImageDataset, 'notes' | 'caveats'> {
  /** An image that is left out has no label. */
  readonly labels: readonly (ImageLabel | undefined)[];
  readonly layout: string;
  readonly isByFolders: boolean;
}

/** Gives each image its label, and logs those that have none or one such as `unknown`. */
export function labelImages(root: string, paths: readonly string[], options: Options, skipLog: SkipLog): LabeledImages {
  const labeling = chooseLabeling(root, paths, options);
  const pathLabels = paths.map((path) => {
    const labelOrSkipReason = labeling.labelOf(path);
    if (typeof labelOrSkipReason !== 'string') return labelOrSkipReason;
    skipLog.add(labelOrSkipReason, path);
    return undefined;
  });
  const { classOfFolder, descriptions, isGuess } = classesOfFolders(root, labeling, pathLabels, options);
  const isUnknown = unknownLabelTest(options);
  const hasQueries = pathLabels.some((label) => label?.part === 'query' && !isUnknown(label.className));
  const labels = pathLabels.map((label) => {
    if (label === undefined) return undefined;
    const className = classOfFolder.get(label.className) ?? label.className;
    const isKept = !isUnknown(className) || (hasQueries && isDistractor(className, label.part, options));
    if (isKept) return className === label.className ? label : { ...label, className };
    skipLog.add('unknownLabel', className);
    return undefined;
  });
  const hasUnknownLabels = skipLog.skipped.some(({ reason }) => reason === 'unknownLabel');
  return {
    labels: hasUnknownLabels ? withRemainingSplits(labels) : labels,
    layout: [labeling.description, ...(isGuess ? [] : descriptions)].join('; '),
    isByFolders: labeling.isByFolders,
    // A guess is shown as a warning, and the user's own choice as a note.
    notes: isGuess ? [] : descriptions,
    caveats: isGuess ? descriptions : [],
  };
}

function chooseLabeling(root: string, paths: readonly string[], options: Options): Labeling {
  const { allowLooseImages = false, readerVersion, layout, namePattern } = options;
  const isExplicit = namePattern !== undefined || layout === 'splits' || layout === 'names';
  if (readerVersion === 1) {
    if (isExplicit) throw new DataOptionsError([NEEDS_NEW_READER]);
    return allowLooseImages ? anyFolder : classFolders;
  }
  if (!allowLooseImages || isExplicit) return chooseLayout(root, paths, options);
  // Where labels are optional, a layout is used only if it skips no image.
  try {
    const labeling = chooseLayout(root, paths, options);
    return paths.every((path) => typeof labeling.labelOf(path) !== 'string') ? labeling : anyFolder;
  } catch (error) {
    if (error instanceof DataLayoutError) return anyFolder;
    throw error;
  }
}

/**
 * Decides which level of nested folders is the class: in `PERSON/VISIT/x.jpg`, it may be the person or the visit.
 * Without `--class-level`, the level is guessed. Older readers and the layout `classes` take the innermost folder.
 */
function classesOfFolders(
  root: string,
  labeling: Labeling,
  labels: LabeledImages['labels'],
  { readerVersion = READER_VERSION, layout = 'classes', classLevel = 'auto', allowLooseImages = false }: Options,
): { classOfFolder: Map<string, string>; descriptions: string[]; isGuess: boolean } {
  const canGuess = readerVersion >= 3 && layout !== 'classes';
  const level = classLevel === 'auto' && !canGuess ? 'last' : classLevel;
  const isGuess = level === 'auto';
  const folders = labeling.isByFolders ? [...new Set(labels.flatMap((label) => label?.className ?? []))] : [];
  if (isGuess && readerVersion >= 6 && !allowLooseImages && hasRecurringNumbers(folders)) {
    throw new DataLayoutError(root, `has the same numbers in several folders, as in ${folders[0]}`, [
      '--class-level=name takes a number for one class in all folders',
      '--class-level=last takes them for different classes',
      'Folders that are named query and gallery are searched one in the other',
    ]);
  }
  const { classOf, description } = readFolders(folders, level);
  const classOfFolder = new Map(folders.map((folder) => [folder, classOf(folder)]));
  return { classOfFolder, descriptions: description === null ? [] : [description], isGuess };
}

/** Decides again which splits serve as query, gallery or test, because dropping unknown labels may empty a split. */
function withRemainingSplits(labels: LabeledImages['labels']): LabeledImages['labels'] {
  const resolveSplit = resolveSplitRoles(new Set(labels.flatMap((label) => label?.part ?? [])));
  return labels.map((label) => label && { ...label, part: label.part && resolveSplit(label.part) });
}
