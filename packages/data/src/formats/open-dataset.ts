import { statSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { decodeText, readable } from '@circlet/common';
import { findDefinition, type OptionValues } from '@circlet/plugins';
import { isS3Url } from '@circlet/storage';
import { buildIndex, INDEX_OPTIONS, type IndexOptions } from '../core/build-index.ts';
import { classLevelOf } from '../core/class-level.ts';
import type { LinkOptions } from '../core/data-folder.ts';
import { readOr } from '../core/disk-faults.ts';
import { isImageName } from '../core/file-names.ts';
import type { Decoding, ImageDataset } from '../core/image-dataset.ts';
import { LAYOUTS } from '../core/layout.ts';
import { ignoresOwnCamera } from '../core/match-protocol.ts';
import { READER_VERSION, type ReaderVersion } from '../core/reader-version.ts';
import { retryScan } from '../core/retry-read.ts';
import { withoutUnknownClasses } from '../core/unknown-labels.ts';
import { openWindow } from '../core/window.ts';
import { openZip } from '../core/zip.ts';
import { defineDataset } from '../custom/define.ts';
import { openPluginDataset } from '../custom/plugin-dataset.ts';
import { DataKindError, DataOptionsError, FormatUnsupportedError } from '../errors.ts';
import { type Known, knownPart, warnOfUnknown } from '../known-options.ts';
import { EMOJI_OPTIONS, type EmojiOptions, openEmoji } from './emoji/open-emoji.ts';
import { openCfp } from './faces/open-cfp.ts';
import { openIjb } from './faces/open-ijb.ts';
import { openMegaface } from './faces/open-megaface.ts';
import { asDataError, listFolder, openImageFile } from './folder.ts';
import { assertNotVehicleId, type DatasetKind, kindOfFile, kindOfFolder } from './kinds.ts';
import { openVerificationBin } from './open-bin.ts';
import { openTar } from './open-tar.ts';
import { openPrepared } from './prepared/open-prepared.ts';
import { openRemotePrepared } from './prepared/open-remote.ts';
import { openLst } from './recordio/open-lst.ts';
import { openRecordIO } from './recordio/open-recordio.ts';
import { openCuhk03 } from './reid/open-cuhk03.ts';
import { openMarket } from './reid/open-market.ts';
import { openMsmt17 } from './reid/open-msmt17.ts';
import { withoutDistractorClass, withSplitsApart } from './reid/person-numbers.ts';
import { openCars } from './retrieval/open-cars.ts';
import { openCub } from './retrieval/open-cub.ts';
import { openInShop } from './retrieval/open-in-shop.ts';
import { openStanfordProducts } from './retrieval/open-sop.ts';
import { openFolderOrTables, openLooseImages } from './table/folder-tables.ts';
import { openTables, type TableOptions } from './table/open-table.ts';
import { openTfRecord } from './tfrecord/open-tfrecord.ts';
import { openWebDataset } from './webdataset/open-webdataset.ts';

export interface OpenDatasetOptions extends IndexOptions, LinkOptions, EmojiOptions, TableOptions {
  /** A DatasetKind, or the name of a plugin's data set. The default, `auto`, detects it from the path and its files. */
  readonly kind?: string;
  /** The options of a plugin's data set. */
  readonly pluginOptions?: OptionValues | undefined;
}

const DATASET_OPTIONS: Known<OpenDatasetOptions> = {
  kind: true,
  ...INDEX_OPTIONS,
  outsideLinks: true,
  columns: true,
  imageRoot: true,
  pluginOptions: true,
  ...EMOJI_OPTIONS,
};

type Open = (source: string, options: OpenDatasetOptions) => ImageDataset | Promise<ImageDataset>;

const READERS: Readonly<Record<DatasetKind, Open>> = {
  emoji: (_, options) => openEmoji(knownPart(options, EMOJI_OPTIONS)),
  folder: openAnyFolder,
  zip: (source, options) => openZip(source, { layout: 'auto', ...knownPart(options, INDEX_OPTIONS) }),
  tar: async (source, options) => withoutUnknownClasses(await openTar(source, { layout: 'auto', ...options }), options),
  table: async (source, options) =>
    isFile(source)
      ? openTables(source, [source], options)
      : openFolderOrTables(await listFolder(source, options), options, /* isTableRequired */ true),
  prepared: openPrepared,
  recordio: openRecordIO,
  lst: openLst,
  'verification-bin': openVerificationBin,
  market1501: openMarket,
  'market1501-500k': (source, options) => openMarket(source, options, /* addsDistractors */ true),
  msmt17: openMsmt17,
  cuhk03: openCuhk03,
  cub: openCub,
  cars196: openCars,
  sop: openStanfordProducts,
  'in-shop': openInShop,
  'cfp-fp': (source, options) => openCfp(source, 'FP', options),
  'cfp-ff': (source, options) => openCfp(source, 'FF', options),
  ijb: openIjb,
  megaface: openMegaface,
  webdataset: async (source, options) => withoutUnknownClasses(await openWebDataset(source, options), options),
  tfrecord: async (source, options) => withoutUnknownClasses(await openTfRecord(source, options), options),
};

const BUILT_IN = Object.entries(READERS).map(([name, open]) =>
  defineDataset<OpenDatasetOptions>({ name, open: ({ source, options }) => open(source, options) }),
);

/**
 * Opens a file or folder in any format of docs/train/data.md, or the built-in dataset `emoji` (a folder is `./emoji`).
 *
 * @param options - `kind` names the format, which is detected by default. The other options say how labels are read.
 * @throws DataMissingError, DataKindError, FormatError, DiskFaultError, or an error of the format's reader
 * @example
 * await using dataset = await openDataset('photos');
 * console.log(dataset.classes);
 */
export async function openDataset(source: string, options: OpenDatasetOptions = {}): Promise<ImageDataset> {
  warnOfUnknown('openDataset', options, DATASET_OPTIONS);
  const dataset = await retryScan(source, () => openByKind(source, options));
  const usesCameras = dataset.sources.length > 0 && ignoresOwnCamera(dataset);
  return { ...dataset, usesCameras, caveats: [...dataset.caveats, ...unusedOptionWarnings(dataset, options)] };
}

/**
 * Warns of each label option that the data set's reader did not use. `classLevel` and `unknownLabels` are not checked
 * here, because a model remembers them and passes them on to any other data.
 */
function unusedOptionWarnings(dataset: ImageDataset, options: OpenDatasetOptions): string[] {
  const { layout = 'auto', namePattern, sourcePattern, imageRoot } = options;
  const rules: { flag: string; isSet: boolean; usedBy: LabelSource[] }[] = [
    { flag: `--layout=${layout}`, isSet: layout !== 'auto', usedBy: ['folders', 'file names'] },
    { flag: '--name-pattern', isSet: namePattern !== undefined, usedBy: ['file names'] },
    { flag: '--camera-pattern', isSet: sourcePattern !== undefined, usedBy: ['folders', 'file names', 'a table'] },
    { flag: '--columns', isSet: hasColumnNames(options), usedBy: ['a table'] },
    { flag: '--image-root', isSet: imageRoot !== undefined, usedBy: ['a table'] },
  ];
  const labelSource = labelSourceOf(dataset);
  return rules
    .filter(({ isSet, usedBy }) => isSet && !usedBy.includes(labelSource))
    .map(
      ({ flag, usedBy }) =>
        `${flag} has no effect on ${readable(dataset.name, 200)}, because its labels come from ${labelSource}. ` +
        `The flag applies to labels from ${usedBy.join(' or ')}`,
    );
}

type LabelSource = 'folders' | 'file names' | 'a table' | 'its own format';

/** Only labels from paths have `isByFolders`. Of the other data sets, only tables have a `layout`. */
function labelSourceOf({ layout, isByFolders }: ImageDataset): LabelSource {
  if (isByFolders !== undefined) return isByFolders ? 'folders' : 'file names';
  return layout === undefined ? 'its own format' : 'a table';
}

async function openByKind(source: string, options: OpenDatasetOptions): Promise<ImageDataset> {
  const { kind = 'auto', allowLooseImages = false, readerVersion = READER_VERSION } = options;
  // A prepared set has already dropped or kept labels such as `unknown`. It is filtered by version 2 of the
  // file-reading rules, which drops only the labels that the user names.
  const preparedOptions = { ...options, readerVersion: 2 } as const;
  if (isS3Url(source) && (kind === 'auto' || kind in READERS)) {
    return withoutUnknownClasses(await openRemotePrepared(source), preparedOptions);
  }
  // `allowLooseImages` accepts images without labels, so a single image is a data set too.
  if (allowLooseImages && kind === 'auto' && isImageName(source, readerVersion) && isFile(source)) {
    return withDecoding(await openImageFile(source, options), decodingOf('folder', readerVersion));
  }
  const resolvedKind = kind === 'auto' ? await detectKind(source, options) : kind;
  const definition = findDefinition('dataset', resolvedKind, BUILT_IN);
  // Only a definition from a user's plugin has a `file`.
  if (definition.file !== undefined) {
    return withoutUnknownClasses(await openPluginDataset(definition, source, options.pluginOptions), options);
  }
  const dataset = (await definition.open({ source, options })) as ImageDataset;
  // A prepared set records how its images are decoded.
  if (resolvedKind === 'prepared') return withoutUnknownClasses(dataset, preparedOptions);
  const isBenchmark = BENCHMARK_KINDS.includes(resolvedKind as DatasetKind);
  return withDecoding(
    withPersonNumbers(isBenchmark ? { ...dataset, isBenchmark } : dataset, source, resolvedKind, options),
    decodingOf(resolvedKind as DatasetKind, readerVersion),
  );
}

/** Applies a re-ID benchmark's numbering to the labels that come from paths or from a table. */
function withPersonNumbers(
  dataset: ImageDataset,
  path: string,
  kind: string,
  options: OpenDatasetOptions,
): ImageDataset {
  const { readerVersion = READER_VERSION, allowLooseImages = false, unknownLabels, classLevel } = options;
  const isOwnFormat = labelSourceOf(dataset) === 'its own format' && !kind.startsWith('market1501');
  if (readerVersion < 6 || allowLooseImages || isOwnFormat) return dataset;
  return withSplitsApart(unknownLabels === 'keep' ? dataset : withoutDistractorClass(dataset), path, classLevel);
}

/** These are published benchmarks, whose scores are comparable only if images are decoded as their own code does. */
const BENCHMARK_KINDS: readonly DatasetKind[] = [
  'recordio',
  'verification-bin',
  'market1501',
  'market1501-500k',
  'msmt17',
  'cuhk03',
  'cub',
  'cars196',
  'sop',
  'in-shop',
  'cfp-fp',
  'cfp-ff',
  'ijb',
  'megaface',
];

/** `viewer` applies the EXIF orientation. `reference` (benchmarks) and `version-1` (older runs' rules) ignore it. */
function decodingOf(kind: DatasetKind, readerVersion: ReaderVersion): Decoding {
  if (readerVersion === 1) return 'version-1';
  return BENCHMARK_KINDS.includes(kind) ? 'reference' : 'viewer';
}

function withDecoding(dataset: ImageDataset, decoding: Decoding): ImageDataset {
  if (decoding === 'viewer') return dataset;
  return { ...dataset, locate: (itemIndex) => ({ ...dataset.locate(itemIndex), decoding }) };
}

/** Detects label tables and splits, unless the user chose a layout, or the kind `folder` (one folder per class). */
async function openAnyFolder(source: string, options: OpenDatasetOptions): Promise<ImageDataset> {
  const { kind = 'auto', readerVersion, allowLooseImages = false, imageRoot } = options;
  const listing = await listFolder(source, options);
  if (readerVersion === 1 || hasExplicitLayout(options)) return buildIndex(listing, options);
  if (kind !== 'auto') return buildIndex(listing, { ...options, layout: 'classes' });
  const withLayout = { ...options, layout: 'auto' } as const;
  const isTableRequired = hasColumnNames(options) || imageRoot !== undefined;
  if (allowLooseImages && !isTableRequired) return await openLooseImages(listing, withLayout);
  return await openFolderOrTables(listing, withLayout, isTableRequired);
}

function isFile(path: string): boolean {
  return readOr(() => statSync(path).isFile(), false);
}

function hasColumnNames({ columns = {} }: OpenDatasetOptions): boolean {
  return Object.keys(columns).length > 0;
}

function hasExplicitLayout({ layout = 'auto', namePattern }: OpenDatasetOptions): boolean {
  return layout !== 'auto' || namePattern !== undefined;
}

/** Tells whether the start of a text file names an image. */
async function listsImages(path: string): Promise<boolean> {
  await using file = await openWindow(path);
  const words = decodeText(await file.read(0, 2 ** 14)).split(/[\s,;|"]/);
  return words.some((word) => isImageName(word, READER_VERSION));
}

async function detectKind(source: string, options: OpenDatasetOptions): Promise<DatasetKind> {
  const { readerVersion = READER_VERSION } = options;
  if (source === 'emoji') return 'emoji';
  // A range of shards is a pattern, not a path.
  if (/\{\d+\.\.\d+\}/.test(source)) return 'webdataset';
  const stats = await stat(source).catch((error: unknown) => {
    throw asDataError(source, error);
  });
  if (stats.isDirectory()) {
    if (hasExplicitLayout(options)) return 'folder';
    if (readerVersion >= 6 && options.allowLooseImages !== true) assertNotVehicleId(source);
    return kindOfFolder(source, readerVersion);
  }
  if (!stats.isFile()) throw new DataKindError(source, 'neither a folder nor a file');
  const kind = kindOfFile(source);
  // Version 1 of the file-reading rules, which older runs keep, takes every tar file for a WebDataset shard.
  if (kind === 'webdataset' && readerVersion > 1) return 'tar';
  if (kind !== null) return kind;
  if (/\.(?:txt|tab)$/i.test(source) && (await listsImages(source))) return 'table';
  if (/\.(?:xlsx?|ods|numbers)$/i.test(source))
    throw new FormatUnsupportedError(source, 'a spreadsheet', 'save it as CSV');
  throw new DataKindError(source, 'a file with an unknown extension');
}

/** The command-line flags that say how a data set is labeled, as text. */
export interface LabelFlags {
  readonly layout?: string | undefined;
  readonly classLevel?: string | number | undefined;
  readonly unknownLabels?: string | undefined;
  readonly namePattern?: string | undefined;
  readonly cameraPattern?: string | undefined;
  readonly columns?: string | undefined;
  readonly imageRoot?: string | undefined;
}

/** Returns the options of `openDataset` for the flags that were given. @throws DataOptionsError */
export function labelOptionsOf(flags: LabelFlags): OpenDatasetOptions {
  const { classLevel, unknownLabels, namePattern, cameraPattern, columns, imageRoot } = flags;
  const layout = LAYOUTS.find((name) => name === flags.layout);
  if (layout === undefined && flags.layout !== undefined) {
    throw new DataOptionsError([`--layout must be one of ${LAYOUTS.join(', ')}, got '${flags.layout}'`]);
  }
  return {
    ...(layout !== undefined && { layout }),
    ...(classLevel !== undefined && { classLevel: classLevelOf(classLevel) }),
    ...(unknownLabels !== undefined && { unknownLabels }),
    ...(namePattern !== undefined && { namePattern }),
    ...(cameraPattern !== undefined && { sourcePattern: cameraPattern }),
    ...(columns !== undefined && { columns }),
    ...(imageRoot !== undefined && { imageRoot: resolve(imageRoot) }),
  };
}
