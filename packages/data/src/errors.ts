import { CircletError, duration, readable } from '@circlet/common';
import { writeRemedy } from '@circlet/common/internal/files';

/** Messages quote file names and errors of libraries, which may have any length. */
const MAX_MESSAGE_LENGTH = 1_500;

/**
 * This is the base of all data errors. Match on `code`, for which docs/reference/errors.md gives the remedy. A message
 * names the component, the expected and actual values, and a fix.
 */
export abstract class DataError extends CircletError {
  abstract override readonly code: `CIRCLET_DATA_${string}`;

  constructor(message: string, options?: ErrorOptions) {
    super(readable(message, MAX_MESSAGE_LENGTH), options);
  }
}

/** Some options are out of range. The message lists all problems of one call. */
export class DataOptionsError extends DataError {
  readonly code = 'CIRCLET_DATA_OPTIONS';
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(`data options need correcting: ${problems.join('; ')}`);
    this.problems = problems;
  }
}

/** The path of the data does not exist. */
export class DataMissingError extends DataError {
  readonly code = 'CIRCLET_DATA_MISSING';
  readonly path: string;

  constructor(path: string, options?: ErrorOptions) {
    super(`data: there is no folder or file at "${path}"; check the path`, options);
    this.path = path;
  }
}

/** The path exists, but the operating system refused to read it. */
export class DataUnreadableError extends DataError {
  readonly code = 'CIRCLET_DATA_UNREADABLE';
  readonly path: string;

  constructor(path: string, reason: string, options?: ErrorOptions, remedy = 'check permissions and the disk') {
    super(`data: cannot read "${path}": ${reason}; ${remedy}`, options);
    this.path = path;
  }
}

/** The disk kept failing or stalling while a read was retried. The file may well be intact. */
export class DiskFaultError extends DataUnreadableError {
  /** A restart may cure this error, so a command that it ends exits with 1, and not as after a usage error. */
  readonly isOutage = true;
  /** This is the system's error, or says that the disk does not answer. */
  readonly reason: string;

  constructor(path: string, reason: string, waitedSeconds: number, options?: ErrorOptions) {
    const remedy = 'check the disk or its network mount. CIRCLET_DISK_RETRY_SECONDS sets how long Circlet waits';
    super(path, `${reason}, for ${duration(waitedSeconds)}`, options, remedy);
    this.reason = reason;
  }
}

/** A data set in object storage cannot be opened or read. */
export class DataStorageError extends DataError {
  readonly code = 'CIRCLET_DATA_STORAGE';

  constructor(reason: string, options?: ErrorOptions) {
    super(`data: ${reason}`, options);
  }
}

/** A symbolic link points outside the data set's folder. Following it could read any file as data. */
export class OutsideLinkError extends DataError {
  readonly code = 'CIRCLET_DATA_OUTSIDE_LINK';
  readonly link: string;
  readonly target: string;

  constructor(link: string, target: string) {
    super(
      `data: the link "${link}" leads to "${target}", outside the data set's folder; remove it, or allow all such links with --outside-links`,
    );
    this.link = link;
    this.target = target;
  }
}

/** The path is not a data set of a supported kind, or not of the kind that was named. */
export class DataKindError extends DataError {
  readonly code = 'CIRCLET_DATA_KIND';
  readonly path: string;

  constructor(path: string, found: string) {
    super(`data: "${path}" is ${found}; give a data set in one of the formats of docs/train/data.md, or name its kind`);
    this.path = path;
  }
}

/** The folders and file names can be interpreted as labels in several ways, or not in the way that was asked for. */
export class DataLayoutError extends DataError {
  readonly code = 'CIRCLET_DATA_LAYOUT';
  readonly path: string;

  /** @param readings - One sentence for each interpretation, with the flag that selects it. */
  constructor(path: string, found: string, readings: readonly string[]) {
    super(`data: "${path}" ${found}. ${readings.join('. ')}.`);
    this.path = path;
  }
}

/** A table of labels or of pairs has a missing column, an ambiguous one, or a faulty row. */
export class DataTableError extends DataError {
  readonly code = 'CIRCLET_DATA_TABLE';
  readonly path: string;

  /** @param problem - Whole sentences that state the fault and the fix. */
  constructor(path: string, problem: string, options?: ErrorOptions) {
    super(`data: cannot use the table "${path}". ${problem}`, options);
    this.path = path;
  }
}

/** Distinguishes format errors whose path and position are the same. */
export type FormatFault = 'truncated' | 'length-checksum' | 'data-checksum' | 'missing-file' | 'outside-folder';

/** A file does not follow its format. It is truncated, damaged, malicious or of another format. */
export class FormatError extends DataError {
  readonly code = 'CIRCLET_DATA_FORMAT';
  readonly path: string;
  /** The TFRecord reader and the readers of image lists set this; it is undefined otherwise. */
  readonly fault: FormatFault | undefined;

  /** @param format - The expected format with its article, such as `a RecordIO file`. */
  constructor(path: string, format: string, reason: string, options?: ErrorOptions & { readonly fault?: FormatFault }) {
    super(
      `data: "${path}" is not ${format} as docs/train/data.md describes it (${reason}); copy or make it again, or name another kind`,
      options,
    );
    this.path = path;
    this.fault = options?.fault;
  }
}

/** A file uses an unsupported variant of its format. The message says how to convert it. */
export class FormatUnsupportedError extends DataError {
  readonly code = 'CIRCLET_DATA_FORMAT_UNSUPPORTED';
  readonly path: string;

  constructor(path: string, found: string, remedy: string) {
    super(`data: "${path}" is ${found}, which is not supported; ${remedy}`);
    this.path = path;
  }
}

/** `circlet prepare` cannot pack this data into shard files (a prepared set), or cannot use this output folder. */
export class PrepareError extends DataError {
  readonly code = 'CIRCLET_DATA_PREPARE';
  readonly folder: string;

  constructor(folder: string, problem: string) {
    super(`prepare: cannot make a prepared set in "${folder}": ${problem}; name another folder, or empty this one`);
    this.folder = folder;
  }
}

/** The disk is full, or the prepared data set's folder is not writable. The written data stays, and the same command resumes from it. */
export class PrepareWriteError extends DataError {
  readonly code = 'CIRCLET_DATA_PREPARE_WRITE';
  readonly folder: string;

  constructor(folder: string, reason: string, options?: ErrorOptions) {
    super(
      `prepare: cannot write in "${folder}": ${reason}; ${writeRemedy(options?.cause)}, then run the same command again to resume`,
      options,
    );
    this.folder = folder;
  }
}

/** The zip file is truncated or damaged: its directory cannot be read or points outside the file. */
export class ArchiveCorruptError extends DataError {
  readonly code = 'CIRCLET_DATA_ARCHIVE_CORRUPT';
  readonly path: string;

  constructor(path: string, reason: string, options?: ErrorOptions) {
    super(`data: "${path}" is not a complete zip file (${reason}); copy or download it again`, options);
    this.path = path;
  }
}

/** The zip file uses encryption or a compression method other than stored and deflated. */
export class ArchiveUnsupportedError extends DataError {
  readonly code = 'CIRCLET_DATA_ARCHIVE_UNSUPPORTED';
  readonly path: string;

  constructor(path: string, entry: string, found: string) {
    super(
      `data: entry "${entry}" of "${path}" is ${found}; pack the images again stored or deflated, without a password`,
    );
    this.path = path;
  }
}

/** The folder or archive has no labeled images. */
export class NoImagesError extends DataError {
  readonly code = 'CIRCLET_DATA_NO_IMAGES';
  readonly path: string;

  constructor(path: string, ignored: string) {
    super(
      `data: found no labeled images in "${path}" (${ignored}). Put each class's images in a folder of its own, list them in a table with the columns path and label, or take the class from the file name with --name-pattern.`,
    );
    this.path = path;
  }
}

/** A folder that should be a class holds no image. */
export class EmptyClassError extends DataError {
  readonly code = 'CIRCLET_DATA_EMPTY_CLASS';
  readonly folders: readonly string[];

  constructor(path: string, folders: readonly string[]) {
    super(
      `data: every class folder in "${path}" needs an image, ${folders.length} have none: ${listFirstTen(folders)}; remove them`,
    );
    this.folders = folders;
  }
}

/** No class has two images, so P×K sampling finds no positive pair. */
export class OneImagePerClassError extends DataError {
  readonly code = 'CIRCLET_DATA_ONE_IMAGE_PER_CLASS';

  constructor(dataset: string, numClasses: number) {
    super(
      `sampler: P×K batches need classes with at least 2 images, all ${numClasses} classes of ${dataset} have 1, so no positive pair exists; add images, or train a class-level loss on shuffled batches`,
    );
  }
}

/** There are fewer classes than a batch or a split needs. */
export class TooFewClassesError extends DataError {
  readonly code = 'CIRCLET_DATA_TOO_FEW_CLASSES';

  constructor(
    what: string,
    needed: number,
    found: number,
    remedy = 'lower the number of classes per batch (data.sampler.P of a recipe) or add classes',
  ) {
    super(`${what}: needs at least ${needed} classes, found ${found}; ${remedy}`);
  }
}

/** There are fewer images than one global batch needs. */
export class TooFewImagesError extends DataError {
  readonly code = 'CIRCLET_DATA_TOO_FEW_IMAGES';

  constructor(dataset: string, globalBatch: number, found: number) {
    super(
      `sampler: a global batch takes ${globalBatch} images, but ${dataset} has ${found}; lower the batch size or add images`,
    );
  }
}

/** The global batch size is not a multiple of the micro-batch size. */
export class BatchNotDivisibleError extends DataError {
  readonly code = 'CIRCLET_DATA_BATCH_NOT_DIVISIBLE';

  constructor(globalBatch: number, microBatchSize: number) {
    super(
      `sampler: the global batch size ${globalBatch} is not a multiple of the micro-batch size ${microBatchSize}; change one of them`,
    );
  }
}

/** The sampler was asked for an epoch, step or micro-batch that is out of range, which is a bug in the caller. */
export class OutsidePlanError extends DataError {
  readonly code = 'CIRCLET_DATA_OUTSIDE_PLAN';

  constructor(what: string, asked: number, end: number) {
    super(`sampler: ${what} must be an integer from 0 to ${end - 1}, got ${asked}; this is a bug in the calling loop`);
  }
}

/** The data has changed since the sampler's state was saved. */
export class DataChangedError extends DataError {
  readonly code = 'CIRCLET_DATA_CHANGED';

  constructor(dataset: string, expected: string, found: string, furtherRemedy = '') {
    super(
      `data: the saved state belongs to fingerprint ${expected}, ${dataset} has ${found}: files were added, removed or changed; resume with the same files, or fine-tune on these: replace --resume with --recipe=RUN/recipe.yaml --set=model.initialWeights=RUN${furtherRemedy}`,
    );
  }
}

/** An emoji set's npm package is not installed, or is not the pinned version. */
export class EmojiSetsError extends DataError {
  readonly code = 'CIRCLET_DATA_EMOJI_SETS';

  constructor(problem: string, options?: ErrorOptions) {
    super(`emoji: ${problem}; run "npm ci" in the workspace, or install the pinned @iconify-json packages`, options);
  }
}

/** The cache of rasterised images cannot be written, because the disk is full or permission is missing. */
export class DataCacheError extends DataError {
  readonly code = 'CIRCLET_DATA_CACHE';
  readonly path: string;

  constructor(path: string, reason: string, options?: ErrorOptions) {
    super(
      `data: cannot write the cache in "${path}": ${reason}; free space there or choose another cache folder`,
      options,
    );
    this.path = path;
  }
}

/** The number of unreadable images exceeds the limit. */
export class TooManyBrokenImagesError extends DataError {
  readonly code = 'CIRCLET_DATA_TOO_MANY_BROKEN';

  constructor(limit: number, broken: readonly { readonly id: string; readonly reason: string }[]) {
    const named = broken.map((b) => `${b.id} (${b.reason})`);
    super(
      `loader: at most ${limit} unreadable images are skipped, found ${broken.length}: ${listFirstTen(named)}; repair or remove them, or raise the limit: in training --set=data.maxBroken=N`,
    );
  }
}

/** A decoder process crashed or hung twice on the same image. */
export class DecoderCrashedError extends DataError {
  readonly code = 'CIRCLET_DATA_DECODER_CRASHED';
  readonly image: string;

  constructor(image: string, how: string) {
    super(
      `loader: the decoding process ${how} on "${image}", and again when the image was retried alone; remove that image`,
    );
    this.image = image;
  }
}

/** An image is in HEIC, whose optional decoder is not installed. That is no fault of the image, so it is not skipped. */
export class HeicDecoderMissingError extends DataError {
  readonly code = 'CIRCLET_DATA_HEIC_DECODER_MISSING';

  constructor(options?: ErrorOptions) {
    super(
      'HEIC images need libheif-js, an optional dependency that is not installed. Run npm install libheif-js, or convert them to JPEG.',
      options,
    );
  }
}

/** A decoder process cannot be started. */
export class DecoderStartError extends DataError {
  readonly code = 'CIRCLET_DATA_DECODER_START';

  constructor(reason: string, options?: ErrorOptions) {
    super(
      `loader: cannot start a decoding process: ${reason}; build packages/data, and check that "npm ci" installed sharp`,
      options,
    );
  }
}

/** The loader was used after it was disposed, or was disposed while a batch was awaited. */
export class LoaderClosedError extends DataError {
  readonly code = 'CIRCLET_DATA_LOADER_CLOSED';

  constructor() {
    super('loader: the loader was closed while a batch was pending; dispose it only after the last batch');
  }
}

/** Lists the first ten names, so that a message stays readable. */
function listFirstTen(names: readonly string[]): string {
  const shown = names.slice(0, 10).join(', ');
  return names.length > 10 ? `${shown} and ${names.length - 10} more` : shown;
}

/** An image that was named on its own, and so cannot be skipped, is corrupt or in an unknown format. */
export class CorruptImageError extends DataError {
  readonly code = 'CIRCLET_DATA_IMAGE_CORRUPT';

  constructor(name: string, reason: string) {
    super(`${name} cannot be decoded: ${reason}`);
  }
}

/** This is the reason for which a face model skips a photo without a face. */
export const NO_FACE = 'no face was found';

/** A face model got a photo, or a whole data set, without a face. */
export class NoFaceError extends DataError {
  readonly code = 'CIRCLET_DATA_IMAGE_NO_FACE';

  constructor(name: string) {
    super(`${name}: ${NO_FACE}. Use a photo in which a face is visible and at least 20 pixels high.`);
  }
}

/** The face detector is missing, damaged or not YuNet. */
export class DetectorError extends DataError {
  readonly code = 'CIRCLET_DATA_DETECTOR';
}
