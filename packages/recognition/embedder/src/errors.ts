import { readable } from '@circlet/common/readable';

/** Text that is quoted from tfjs, a server or the file system is cut to this length. */
const MAX_CHARACTERS = 500;

/** The base class of this package's errors. Each has a stable `code`. */
export abstract class EmbedderError extends Error {
  abstract readonly code: `CIRCLET_EMBEDDER_${string}`;
}

/** The exported model is missing or corrupt, or no backend can run it. */
export class EmbedderModelError extends EmbedderError {
  readonly code = 'CIRCLET_EMBEDDER_MODEL';

  constructor(location: string, problem: string, remedy: string, options?: ErrorOptions) {
    super(
      `expected what circlet export --format=tfjs writes at ${readable(location, MAX_CHARACTERS)}, got ${readable(problem, MAX_CHARACTERS)}; ${remedy}`,
      options,
    );
    this.name = 'EmbedderModelError';
  }
}

/** An image cannot be decoded, or its pixel count does not match its size. */
export class EmbedderImageError extends EmbedderError {
  readonly code = 'CIRCLET_EMBEDDER_IMAGE';
  /** The index of the image in the input. */
  readonly index: number;
  /** What is wrong with the image. The message puts the index before it. */
  readonly problem: string;

  constructor(index: number, problem: string, options?: ErrorOptions) {
    super(`image ${index}: ${readable(problem, MAX_CHARACTERS)}`, options);
    this.name = 'EmbedderImageError';
    this.problem = readable(problem, MAX_CHARACTERS);
    this.index = index;
  }
}

/** An embedding is zero, NaN or infinite. */
export class EmbedderOutputError extends EmbedderError {
  readonly code = 'CIRCLET_EMBEDDER_OUTPUT';
  readonly index: number;

  constructor(index: number, what: string, backend: string) {
    super(
      `image ${index}: the embedding is ${what} on the backend ${backend} and cannot be normalized; ` +
        'try another backend, and retrain the model if the problem remains',
    );
    this.name = 'EmbedderOutputError';
    this.index = index;
  }
}

/** `embed` was called after `dispose`. */
export class EmbedderDisposedError extends EmbedderError {
  readonly code = 'CIRCLET_EMBEDDER_DISPOSED';

  constructor() {
    super('this embedder was disposed; load it again');
    this.name = 'EmbedderDisposedError';
  }
}

/** The page that compares two images has not been built. */
export class PageNotBuiltError extends EmbedderError {
  readonly code = 'CIRCLET_EMBEDDER_PAGE';

  constructor(parts: URL) {
    super(`expected the page's parts in ${parts.pathname}, found none; build them: npx nx run embedder:build`);
    this.name = 'PageNotBuiltError';
  }
}

/** The page could not be written. */
export class PageWriteError extends EmbedderError {
  readonly code = 'CIRCLET_EMBEDDER_PAGE_WRITE';

  constructor(path: string, reason: string, options?: ErrorOptions) {
    super(
      `could not write ${path} (${readable(reason, MAX_CHARACTERS)}); choose another path, or free some space`,
      options,
    );
    this.name = 'PageWriteError';
  }
}
