import { existsSync } from 'node:fs';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DETECTOR_FILE, DOUBTFUL_FACES_FILE } from '@circlet/checkpoint';
import { counted, EXIT, formatCount, onStopSignals, UsageError, writeWhole } from '@circlet/common';
import { copyToBucket, draftPathOf, pathsIn, workingPathOf } from '@circlet/common/internal';
import type { ImageDataset, ImageShape, LabelFlags, PreparedManifest, PrepareOptions } from '@circlet/data';
import { type Plugins, usePlugins } from '@circlet/plugins';
import { DATA_KINDS, RESIZE_KERNELS, type ResizeKernel } from '@circlet/recipe';
import type { Command } from '../command.ts';
import { FACE_FLAGS } from '../face-flags.ts';
import { KIND, LABEL_FLAGS, OUTSIDE_LINKS, PLUGIN } from '../shared-flags.ts';
import { findFacesInWorker } from '../../operations/find-faces.ts';
import { prepareReporter } from '../../operations/prepare-progress.ts';
import { exitWithRunner } from '../../cluster/processes/stop-requests.ts';
import { chooseDetector, type FaceFlags } from '../../cluster/settings/face-detector.ts';

const MANIFEST = 'prepared.json';

/** Flags of `prepare`, as text. */
export interface PrepareFlags extends LabelFlags, FaceFlags {
  readonly plugin?: readonly string[];
  readonly data: string;
  readonly out: string;
  readonly kind: string;
  readonly pixels?: string;
  readonly kernel: string;
  readonly fit: string;
  readonly shardMegabytes: string;
  readonly outsideLinks?: boolean;
  readonly valueRange?: string;
  readonly json?: boolean;
}

export const command: Command<PrepareFlags> = {
  group: 'Prepare and examine',
  summary: 'Pack a data set into checked, seekable shards',
  description:
    'Packs a data set of any format (docs/train/data.md) into checked, seekable shards, and reports its classes, unreadable images and duplicates. The same command resumes after an interruption, and adds the images that were skipped and can now be read.',
  flags: [
    { name: 'data', value: 'PATH', help: 'Data set to prepare (docs/train/data.md)', isRequired: true },
    { name: 'out', value: 'FOLDER', help: 'Folder that receives the prepared set and nothing else', isRequired: true },
    KIND,
    PLUGIN,
    OUTSIDE_LINKS,
    ...FACE_FLAGS,
    {
      name: 'pixels',
      value: 'H,W,C',
      help: 'Store decoded pixels of this shape, which saves decoding and takes about 5 times the space; default with --faces: 112,112,3',
    },
    {
      name: 'kernel',
      value: 'NAME',
      help: 'Resampling filter for --pixels, such as linear, cubic, lanczos3 or pil-bilinear',
      default: 'linear',
    },
    {
      name: 'fit',
      value: 'fill|cover',
      help: 'How --pixels changes the aspect ratio: fill stretches the image, cover crops its centre',
      default: 'fill',
    },
    {
      name: 'value-range',
      value: 'BLACK,WHITE|auto',
      help: 'Range of images of more than 8 bits, for --pixels and for boxes, which are stored with 8',
      default: 'auto',
    },
    { name: 'shard-megabytes', value: 'N', help: 'Approximate size of each shard', default: '1024' },
    { name: 'json', help: 'Print the counts and the fingerprint as one JSON object on the last line' },
    ...LABEL_FLAGS,
  ],
  examples: ['prepare --data=faces_emore --out=data/ms1mv2', 'launch --recipe=face-r100 --data=data/ms1mv2'],
  run: prepare,
};

const print = (line: string): void => void process.stdout.write(`${line}\n`);

/** Packs a data set into shards. Ctrl-C stops it after the current images. @throws UsageError, DataError */
export async function prepare(flags: PrepareFlags): Promise<number> {
  const { kind, ...options } = optionsOf(flags, await usePlugins(flags.plugin));
  // The image decoders are imported here, so that other commands start without them.
  const { fingerprintOfPrepared, labelOptionsOf, openDataset, readerVersionOfPrepared, unusedLevelWarnings } =
    await import('@circlet/data');
  const folder = await folderToPrepare(flags.out);
  // An interrupted `prepare` resumes with the same version of the rules for listing and decoding images.
  const readerVersion = readerVersionOfPrepared(folder);
  await using dataset = await openDataset(flags.data, {
    ...labelOptionsOf(flags),
    readerVersion,
    kind,
    outsideLinks: flags.outsideLinks === true,
  });
  [...dataset.notes, ...dataset.caveats, ...unusedLevelWarnings(dataset, flags.classLevel)].forEach(print);

  // The search for faces decides what the set holds too.
  const { PATIENCE, readsOf } = await import('@circlet/data/internal');
  readsOf(dataset).setPolicy({ patience: PATIENCE.final });
  const detector = await chooseDetector(flags, [flags.data], (_level, text) => print(text));
  const faces = detector && (await findFacesInWorker(dataset, detector, { valueRange: options.resize.valueRange }));
  faces?.warnings.forEach(print);
  const stop = new AbortController();
  exitWithRunner();
  const stopListening = onStopSignals(() => {
    stopListening();
    stop.abort();
  });
  const manifest = await prepareWithProgress(faces?.dataset ?? dataset, {
    ...options,
    detectorSha256: detector?.sha256,
    folder,
    signal: stop.signal,
  });
  if (manifest === null) {
    print('The command was interrupted. Run it again to resume from here.');
    return EXIT.INTERRUPTED;
  }
  if (detector !== null && faces !== null) {
    await writeWhole(join(folder, DETECTOR_FILE), detector.bytes);
    await writeWhole(join(folder, DOUBTFUL_FACES_FILE), JSON.stringify(faces.doubtful, null, 2));
  }
  if (folder !== flags.out) await moveToBucket(folder, flags.out);
  const fingerprint = fingerprintOfPrepared(manifest);
  preparedLines(manifest, fingerprint, flags.out).forEach(print);
  if (flags.json === true) print(JSON.stringify(summaryOf(manifest, fingerprint)));
  return EXIT.OK;
}

/** A set for a mounted bucket is made locally. Anything else that is there already is examined in place, and stays. */
async function folderToPrepare(out: string): Promise<string> {
  const manifest = join(out, MANIFEST);
  if (existsSync(manifest) || (await draftPathOf(manifest)) === manifest) return out;
  const local = await workingPathOf(out);
  // Only a complete set can have been copied in part.
  return existsSync(join(local, MANIFEST)) || pathsIn(out).length === 0 ? local : out;
}

/** The manifest says that a set is complete, so it goes last. @throws PrepareWriteError */
async function moveToBucket(folder: string, out: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => name !== MANIFEST);
  try {
    await mkdir(out, { recursive: true });
    for (const name of [...names, MANIFEST]) await copyToBucket(join(folder, name), join(out, name));
  } catch (cause) {
    const { PrepareWriteError } = await import('@circlet/data');
    throw new PrepareWriteError(out, (cause as Error).message, { cause });
  }
  await rm(folder, { recursive: true });
}

async function prepareWithProgress(dataset: ImageDataset, options: PrepareOptions): Promise<PreparedManifest | null> {
  const { prepareDataset } = await import('@circlet/data');
  using reporter = prepareReporter(process.stderr, () => performance.now());
  const onWait = (holder: string): unknown =>
    process.stderr.write(`Waiting for ${holder}, which is preparing the folder.\n`);
  return await prepareDataset(dataset, { ...options, onProgress: reporter.update, onWait });
}

function summaryOf(manifest: PreparedManifest, fingerprint: string): Readonly<Record<string, unknown>> {
  const { name, classes, images, broken, duplicates, duplicatesAcrossClasses, shards } = manifest;
  const bytes = shards.reduce((sum, shard) => sum + shard.bytes, 0);
  const counts = { classes, images, broken, duplicates, duplicatesAcrossClasses, shards: shards.length, bytes };
  return { name, ...counts, fingerprint };
}

/** Converts the flags to the options of `prepare`, and reports all invalid ones at once. */
function optionsOf(flags: PrepareFlags, { definitions }: Plugins) {
  const { kind, pixels, kernel, fit, valueRange = 'auto', shardMegabytes } = flags;
  const problems: string[] = [];
  const checkChoice = (flag: string, value: string, values: readonly string[]): void => {
    if (!values.includes(value)) problems.push(`--${flag}: expected ${values.join(', ')}, got '${value}'`);
  };
  const pluginKinds = definitions.filter(({ defines }) => defines === 'dataset').map(({ name }) => name);
  checkChoice('kind', kind, [...DATA_KINDS, ...pluginKinds]);
  checkChoice('kernel', kernel, RESIZE_KERNELS);
  checkChoice('fit', fit, ['fill', 'cover']);
  const megabytes = Number(shardMegabytes);
  if (!(Number.isInteger(megabytes) && megabytes >= 1 && megabytes <= 2 ** 20)) {
    problems.push(`--shard-megabytes: expected an integer from 1 to 1048576, got '${shardMegabytes}'`);
  }
  const shape = pixels === undefined ? null : parseShapeOrNull(pixels);
  if (pixels !== undefined && shape === null)
    problems.push(`--pixels: expected height,width,channels as 112,112,3, got '${pixels}'`);
  const [black = NaN, white = NaN, ...rest] = valueRange.split(',').map(Number);
  if (valueRange !== 'auto' && !(black < white && Number.isFinite(white - black) && rest.length === 0))
    problems.push(`--value-range: expected auto, or black and white as 0,4095, got '${valueRange}'`);
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
  return {
    kind,
    resize: {
      kernel: kernel as ResizeKernel,
      fit: fit as 'fill' | 'cover',
      valueRange: valueRange === 'auto' ? ('auto' as const) : ([black, white] as const),
      onRangeNote: distinctNotePrinter(),
    },
    shardBytes: megabytes * 2 ** 20,
    ...(shape === null ? {} : { pixels: shape }),
  };
}

function distinctNotePrinter(): (note: string) => void {
  const printed = new Set<string>();
  return (note) => {
    if (!printed.has(note)) print(note);
    printed.add(note);
  };
}

function parseShapeOrNull(text: string): ImageShape | null {
  const found = /^(\d{1,5}),(\d{1,5}),([13])$/.exec(text);
  if (found === null) return null;
  return { height: Number(found[1]), width: Number(found[2]), channels: Number(found[3]) as 1 | 3 };
}

/** Summarizes the prepared data set. `from.stored` is 'as encoded', or the size of images that are kept as pixels. */
function preparedLines(manifest: PreparedManifest, fingerprint: string, folder: string): string[] {
  const { images, classes, broken, duplicates, duplicatesAcrossClasses: across, shards, from } = manifest;
  const bytes = shards.reduce((sum, shard) => sum + shard.bytes, 0);
  return [
    `prepared ${formatCount(images)} images of ${formatCount(classes)} classes (${from.stored}) in ${folder}: ` +
      `${formatCount(bytes)} bytes in ${counted(shards.length, 'file')}`,
    `Unreadable${manifest.faces === true ? ' or faceless' : ''} images: ${formatCount(broken)}${broken > 0 ? ' (skipped, and listed in broken.jsonl)' : ''}`,
    'Duplicates: ' +
      `${formatCount(duplicates)}${duplicates > 0 ? ` (${formatCount(across)} of them in another class; duplicates.jsonl lists all)` : ''}`,
    `Fingerprint: ${fingerprint}`,
  ];
}
