import { CircletError } from '@circlet/common';

/** The base of all errors of an index. */
export abstract class IndexError extends CircletError {
  abstract override readonly code: `CIRCLET_INDEX_${string}`;
}

/** An image, vector, label, id or option is invalid. */
export class IndexInputError extends IndexError {
  readonly code = 'CIRCLET_INDEX_INPUT';
}

/** The index or a vector belongs to another model. */
export class IndexModelError extends IndexError {
  readonly code = 'CIRCLET_INDEX_MODEL';
}

/** Another process kept the index locked for too long. */
export class IndexBusyError extends IndexError {
  readonly code = 'CIRCLET_INDEX_BUSY';
}

/** The database server, or something that it needs, is missing or refuses. */
export class IndexUnavailableError extends IndexError {
  readonly code = 'CIRCLET_INDEX_UNAVAILABLE';
}

/** The disk is full or cannot be written. */
export class IndexStorageError extends IndexError {
  readonly code = 'CIRCLET_INDEX_STORAGE';
}

/** The location holds no index that this release can read. */
export class IndexFormatError extends IndexError {
  readonly code = 'CIRCLET_INDEX_FORMAT';
}

/** Some items cannot be embedded again, because their images have gone or changed. */
export class IndexImagesError extends IndexError {
  readonly code = 'CIRCLET_INDEX_IMAGES';
}
