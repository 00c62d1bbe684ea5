/**
 * The version of the rules by which files become images, classes and splits. Runs and embeddings files store theirs, so that they
 * see the same images in the same order whenever they are opened. docs/train/data.md lists the differences.
 */
export type ReaderVersion = 1 | 2 | 3 | 4 | 5 | 6;

/** New runs and outputs use this version. */
export const READER_VERSION: ReaderVersion = 6;

export interface ReaderOptions {
  /** Default: {@link READER_VERSION}. */
  readonly readerVersion?: ReaderVersion;
}
