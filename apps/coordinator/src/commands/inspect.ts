import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { EXIT, UsageError } from '@circlet/common';
import {
  contactSheet,
  countTrainedClasses,
  defaultCacheDir,
  findDuplicatesAcrossSplits,
  type ImageDataset,
  type LabelFlags,
  labelOptionsOf,
  openDataset,
  splitByParts,
  splitClasses,
  type SplitOf,
  summarizeSplits,
} from '@circlet/data';
import { DATA_KINDS } from '@circlet/recipe';
import type { Command } from '../cli/command.ts';
import { oneOf, wholeNumber } from '../settings/parse-values.ts';
import { KIND, LABEL_FLAGS, OUTSIDE_LINKS } from '../cli/shared-flags.ts';
import { type Inspection, inspectionLines } from '../output/inspect-text.ts';

interface InspectFlags extends LabelFlags {
  readonly data?: string;
  readonly kind: string;
  readonly outsideLinks?: boolean;
  readonly unseenEvery: string;
  readonly sheet?: string;
  readonly skipDuplicates?: boolean;
  readonly json?: boolean;
}

export const command: Command<InspectFlags> = {
  group: 'Prepare and examine',
  summary: 'Show how a data set is understood',
  description:
    'Shows how a data set is understood, without training: its layout, splits and class sizes, the skipped files, the images that are in several splits, and a contact sheet.',
  arguments: '[data]',
  flags: [
    { name: 'data', value: 'PATH', help: 'Data set to inspect, if it is not given as the argument' },
    KIND,
    OUTSIDE_LINKS,
    {
      name: 'unseen-every',
      value: 'N',
      help: 'Hold out every N-th class of data without splits, as data.unseenEvery does; 0 holds out none',
      default: '2',
    },
    { name: 'sheet', value: 'FILE', help: 'JPEG file that receives the contact sheet; default: one in the cache' },
    { name: 'skip-duplicates', help: 'Do not look for duplicates, which may read every image' },
    { name: 'json', help: 'Print everything, with the size of each class, as one JSON object on the last line' },
    ...LABEL_FLAGS,
  ],
  examples: ['inspect photos', 'inspect products.csv --columns=label=sku --sheet=products.jpg'],
  run: inspect,
};

/** Runs `circlet inspect`. A contact sheet is a grid of sample images. @throws UsageError, DataError */
async function inspect(flags: InspectFlags, [source = flags.data]: readonly string[]): Promise<number> {
  if (source === undefined) throw new UsageError('Name the data set to inspect, as in: circlet inspect photos');
  const kind = oneOf('--kind', flags.kind, DATA_KINDS);
  const unseenEvery = wholeNumber('--unseen-every', flags.unseenEvery, 0);
  const outsideLinks = flags.outsideLinks === true;
  await using dataset = await openDataset(source, { ...labelOptionsOf(flags), kind, outsideLinks });
  const { splitOf, trainedClasses } = splitsOf(dataset, unseenEvery);
  const { jpeg, ...sheet } = await contactSheet(dataset, splitOf);
  const sheetPath = resolve(flags.sheet ?? join(defaultCacheDir(), 'contact-sheets', `${dataset.fingerprint}.jpg`));
  writeSheet(sheetPath, jpeg);
  const inspection: Inspection = {
    name: dataset.name,
    layout: dataset.layout ?? null,
    images: dataset.items.length,
    classes: dataset.classes.length,
    cameras: dataset.sources,
    splits: summarizeSplits(dataset, splitOf),
    trainedClasses,
    skipped: dataset.skipped ?? [],
    caveats: dataset.caveats,
    duplicates: flags.skipDuplicates === true ? null : await findDuplicatesAcrossSplits(dataset, splitOf),
    sheet: { path: sheetPath, ...sheet },
  };
  process.stdout.write(`${inspectionLines(inspection).join('\n')}\n`);
  if (flags.json === true) process.stdout.write(`${JSON.stringify(inspection)}\n`);
  return EXIT.OK;
}

/**
 * Splits the data as training would: by each image's predefined split (`part`), or else by holding out every n-th class
 * (`unseen`). `trainedClasses` counts the classes that occur in both the training and the evaluation images.
 */
function splitsOf(dataset: ImageDataset, every: number): { splitOf: SplitOf; trainedClasses: number } {
  const parts = new Set(dataset.items.map(({ part }) => part));
  if (!parts.has(undefined)) {
    const split = parts.has('train') ? splitByParts(dataset) : null;
    return { splitOf: ({ part }) => part, trainedClasses: split === null ? 0 : countTrainedClasses(split) };
  }
  if (every < 2 || dataset.classes.length < every) return { splitOf: () => 'train', trainedClasses: 0 };
  const split = splitClasses(dataset, { kind: 'every-nth', every, by: 'class' });
  const heldOut = new Set(split.unseen?.classes);
  return {
    splitOf: ({ classIndex }) => (heldOut.has(dataset.classes[classIndex] as string) ? 'held-out' : 'train'),
    trainedClasses: countTrainedClasses(split),
  };
}

function writeSheet(path: string, jpeg: Buffer): void {
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, jpeg);
  } catch (cause) {
    const { message } = cause as Error;
    throw new UsageError(`The contact sheet cannot be written (${message}). Choose a file with --sheet.`, { cause });
  }
}
