import { dirname, join, resolve } from 'node:path';
import { UsageError } from '@circlet/common';
import { assertNotNeeded, makeOutputFolder, writeOutput } from '@circlet/common/internal';
import { phaseProgress } from '@circlet/common/progress';
import { inWritableCache } from '@circlet/common/internal/folders';
import {
  contactSheet,
  countTrainedClasses,
  defaultCacheDir,
  holdOut,
  type HoldOutRule,
  type ImageDataset,
  type Item,
  type LabelFlags,
  labelOptionsOf,
  NO_FACE,
  openDataset,
  splitByParts,
  type SplitOf,
  summarizeSplits,
  unusedLevelWarnings,
} from '@circlet/data';
import { copyGroups, gatherImages } from '@circlet/data/copies';
import { MAX_COMPARED_IMAGES } from '@circlet/data/internal';
import { DATA_KINDS } from '@circlet/recipe';
import { TASK_THREADS } from '@circlet/worker/tasks';
import { chooseSplit } from '../../operations/auto-recipe/choose-split.ts';
import type { Command } from '../command.ts';
import { FACE_FLAGS } from '../face-flags.ts';
import { chooseDetector, type FaceFlags } from '../../cluster/settings/face-detector.ts';
import { oneOf, wholeNumber } from '../../cluster/settings/parse-values.ts';
import { DEVICE, KIND, LABEL_FLAGS, OUTSIDE_LINKS, PLUGIN } from '../shared-flags.ts';
import { taskCommand } from '../task-command.ts';
import { NothingToLearnError } from '../../errors.ts';
import { findFacesInWorker } from '../../operations/find-faces.ts';
import { runTask } from '../../operations/use-model.ts';
import { differ, type Inspection, inspectionLines, wrongLabelLines } from '../output/inspect-text.ts';

interface InspectFlags extends LabelFlags, FaceFlags {
  readonly data?: string;
  readonly kind: string;
  readonly outsideLinks?: boolean;
  readonly unseenEvery?: string;
  readonly sheet?: string;
  readonly skipCopies?: boolean;
  readonly skipDuplicates?: boolean;
  readonly json?: boolean;
  readonly model?: string;
  readonly gallery?: string;
  readonly plugin?: readonly string[];
  readonly threads?: number;
  readonly device?: string;
}

export const command: Command<InspectFlags> = {
  group: 'Prepare and examine',
  summary: 'Show how a data set is understood',
  description:
    'Shows how a data set is understood, without training: its layout, splits and class sizes, the skipped files, the copies of images, and a contact sheet. With --faces it lists the photos with no face or several, and with --model it lists the images whose label is most likely wrong.',
  arguments: '[data]',
  flags: [
    { name: 'data', value: 'PATH', help: 'Data set to inspect, if it is not given as the argument' },
    KIND,
    OUTSIDE_LINKS,
    {
      name: 'unseen-every',
      value: 'N',
      help: 'Hold out every N-th class of data without splits, as launch does with data.unseenEvery; 0 holds out none; default: the split of train',
    },
    { name: 'sheet', value: 'FILE', help: 'JPEG file that receives the contact sheet; default: one in the cache' },
    { name: 'skip-copies', help: 'Do not look for copies, which decodes every image' },
    { name: 'skip-duplicates', help: 'Another name for --skip-copies' },
    { name: 'model', value: 'FILE', help: 'Model file or run with which to look for wrong labels' },
    {
      name: 'gallery',
      value: 'FILE',
      help: 'HTML file that receives the pictures of the wrong labels; default: one beside the contact sheet',
    },
    { name: 'json', help: 'Print everything, with the size of each class, as one JSON object on the last line' },
    ...FACE_FLAGS,
    PLUGIN,
    TASK_THREADS,
    DEVICE,
    ...LABEL_FLAGS,
  ],
  examples: [
    'inspect photos',
    'inspect people --faces',
    'inspect photos --model=runs/latest',
    'inspect products.csv --columns=label=sku --sheet=products.jpg',
  ],
  run: inspect,
};

/** Runs `circlet inspect`. A contact sheet is a grid of sample images. @throws UsageError, DataError */
async function inspect(flags: InspectFlags, [source = flags.data]: readonly string[]): Promise<number> {
  if (source === undefined) throw new UsageError('Name the data set to inspect, as in: circlet inspect photos');
  const { model, gallery, plugin, threads, device } = flags;
  if (gallery !== undefined && model === undefined) {
    throw new UsageError(
      '--gallery shows wrong labels, which takes a model. Add --model=runs/latest, or leave it out.',
    );
  }
  if (flags.sheet !== undefined) assertNotNeeded('--sheet', flags.sheet, [source]);
  const kind = oneOf('--kind', flags.kind, DATA_KINDS);
  const unseenEvery = flags.unseenEvery === undefined ? undefined : wholeNumber('--unseen-every', flags.unseenEvery, 0);
  const outsideLinks = flags.outsideLinks === true;
  await using dataset = await openDataset(source, { ...labelOptionsOf(flags), kind, outsideLinks });
  const { splitOf, trainedClasses, splitNote } = splitsOf(dataset, unseenEvery);
  const detector = await chooseDetector(flags, [model], (_level, text) => process.stderr.write(`${text}\n`));
  const faces = detector && (await findFacesInWorker(dataset, detector, { device, threads }));
  const { jpeg, ...sheet } = await contactSheet(faces?.dataset ?? dataset, splitOf);
  const wantedPath = resolve(flags.sheet ?? join(defaultCacheDir(), 'contact-sheets', `${dataset.fingerprint}.jpg`));
  const sheetPath = await inWritableCache(wantedPath, async (path) => {
    makeOutputFolder('--sheet', dirname(path));
    await writeOutput(path, jpeg);
    return path;
  });
  const copyIndexGroups = (flags.skipCopies ?? flags.skipDuplicates) === true ? null : await findCopyGroups(dataset);
  const copies = copyIndexGroups?.map((group) => group.map((index) => describeImage(dataset, index, splitOf)));
  const countPairs = (same: 0 | 1): number => dataset.pairs?.same.filter((flag) => flag === same).length ?? 0;
  const inspection: Inspection = {
    name: dataset.name,
    layout: dataset.layout ?? null,
    images: dataset.items.length,
    classes: dataset.classes.length,
    cameras: dataset.sources,
    pairs: dataset.pairs === undefined ? null : { same: countPairs(1), different: countPairs(0) },
    splits: summarizeSplits(dataset, splitOf),
    splitNote,
    trainedClasses,
    skipped: dataset.skipped ?? [],
    caveats: [
      ...dataset.caveats,
      ...unusedLevelWarnings(dataset, flags.classLevel),
      ...(faces?.warnings ?? []),
      ...(copyIndexGroups !== null && dataset.items.length > MAX_COMPARED_IMAGES
        ? [`only the first ${MAX_COMPARED_IMAGES} images were searched for copies`]
        : []),
    ],
    doubtfulFaces: faces?.doubtful ?? null,
    // Duplicates are the groups of copies that leak across splits.
    duplicates: copies?.filter((group) => differ(group, 'split')) ?? null,
    copies: copies ?? null,
    // A photo without a face is not corrupt, and `doubtfulFaces` already lists it.
    sheet: { path: sheetPath, ...sheet, corrupt: sheet.corrupt.filter(({ reason }) => reason !== NO_FACE) },
  };
  process.stdout.write(`${inspectionLines(inspection).join('\n')}\n`);
  return await taskCommand(async (context) => {
    let wrongLabels = null;
    if (model !== undefined) {
      const skipped = copiesWithinClass(dataset, copyIndexGroups ?? []);
      const page = resolve(gallery ?? `${sheetPath.replace(/\.jpe?g$/i, '')}-labels.html`);
      const data = { data: source, kind, outsideLinks, labels: flags, skipped };
      wrongLabels = await runTask('check-labels', { ...data, model, page, plugin, threads, device }, context);
      process.stdout.write(`\n${wrongLabelLines(wrongLabels).join('\n')}\n`);
    }
    if (flags.json === true) process.stdout.write(`${JSON.stringify({ ...inspection, wrongLabels })}\n`);
  });
}

function describeImage(
  dataset: ImageDataset,
  index: number,
  splitOf: SplitOf,
): Record<'id' | 'split' | 'class', string> {
  const item = dataset.items.at(index) as Item;
  return { id: item.id, split: splitOf(item) ?? '', class: dataset.classes[item.classIndex] as string };
}

/** Returns the copies that have the class of their group's first image. Their labels need no second check. */
function copiesWithinClass({ items }: ImageDataset, groups: readonly number[][]): number[] {
  const classOf = (index: number): number | undefined => items.at(index)?.classIndex;
  return groups.flatMap(([first, ...rest]) => rest.filter((copy) => classOf(copy) === classOf(first as number)));
}

async function findCopyGroups(dataset: ImageDataset): Promise<number[][]> {
  using progress = phaseProgress(process.stderr, 'Looking for copies');
  const isTooLarge = dataset.items.length > MAX_COMPARED_IMAGES;
  return await copyGroups(isTooLarge ? gatherImages(MAX_COMPARED_IMAGES, (at) => [dataset, at]) : dataset, progress);
}

interface Splits extends Pick<Inspection, 'splitNote' | 'trainedClasses'> {
  readonly splitOf: SplitOf;
}

/**
 * Uses each image's predefined split if all have one. Otherwise it holds out one class in `every`, as `circlet launch`
 * would, or without `every` what `circlet train` would.
 */
function splitsOf(dataset: ImageDataset, every: number | undefined): Splits {
  const parts = new Set(dataset.items.map(({ part }) => part));
  if (!parts.has(undefined)) {
    const split = parts.has('train') ? splitByParts(dataset) : null;
    const trainedClasses = split === null ? 0 : countTrainedClasses(split);
    return { splitOf: ({ part }) => part, trainedClasses, splitNote: null };
  }
  const splitBy = (rule: Partial<HoldOutRule>, splitNote: string): Splits => {
    const split = holdOut(dataset, { unseenEvery: 0, unseenBy: 'class', ...rule }, 'test');
    const heldOut = new Set(split.unseen?.items.map(({ id }) => id));
    const splitOf: SplitOf = ({ id }) => (heldOut.has(id) ? 'held-out' : 'train');
    return { splitOf, trainedClasses: countTrainedClasses(split), splitNote };
  };
  if (every !== undefined) {
    const canSplit = every >= 2 && dataset.classes.length >= every;
    return splitBy(
      canSplit ? { unseenEvery: every } : {},
      `This is the split of launch with data.unseenEvery: ${every}.`,
    );
  }
  try {
    return splitBy(
      chooseSplit(dataset).rule,
      'This is the split of train, which may also spare some training images for validation. --unseen-every=2 shows the default of launch.',
    );
  } catch (error) {
    if (!(error instanceof NothingToLearnError)) throw error;
    return splitBy({}, 'Too few classes have several images for train to hold any out.');
  }
}
