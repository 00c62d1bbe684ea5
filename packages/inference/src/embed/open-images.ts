import { resolve } from 'node:path';
import {
  type ImageDataset,
  type LabelFlags,
  labelOptionsOf,
  openDataset,
  READER_VERSION,
  type ReaderVersion,
} from '@circlet/data';
import { DATA_KINDS, type DataKind } from '@circlet/recipe';
import { isS3Url } from '@circlet/storage';
import { WorkerUsageError } from '../errors.ts';

export interface LinkFlags {
  /** Links in a folder of images may lead out of it. */
  readonly outsideLinks?: boolean;
}

/** Images without questions about their classes: one file, or a folder of them, will do. @throws DataError of @circlet/data */
export function openImages(
  path: string,
  kind: DataKind,
  flags: LinkFlags & LabelFlags,
  readerVersion: ReaderVersion = READER_VERSION,
): Promise<ImageDataset> {
  return openDataset(path, {
    ...labelOptionsOf(flags),
    kind,
    readerVersion,
    outsideLinks: flags.outsideLinks === true,
    allowLooseImages: true,
    allowEmptyClasses: true,
  });
}

/** @throws WorkerUsageError */
export function dataKind(text: string | undefined): DataKind {
  const kind = DATA_KINDS.find((name) => name === (text ?? 'auto'));
  if (kind !== undefined) return kind;
  throw new WorkerUsageError(`--kind: expected ${DATA_KINDS.join(', ')}, got '${text}'`);
}

/** The path that leads there from any folder; the quick-start set has none. */
export function placeOf(path: string): string {
  return path === 'emoji' || isS3Url(path) ? path : resolve(path);
}
