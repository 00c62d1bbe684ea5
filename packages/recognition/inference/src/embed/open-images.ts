import { resolve } from 'node:path';
import { WorkerUsageError } from '@circlet/common';
import {
  type ImageDataset,
  type LabelFlags,
  labelOptionsOf,
  openDataset,
  type OpenDatasetOptions,
  READER_VERSION,
  type ReaderVersion,
} from '@circlet/data';
import { readsOf } from '@circlet/data/internal';
import { activePlugins } from '@circlet/plugins';
import { DATA_KINDS } from '@circlet/recipe';
import { isS3Url } from '@circlet/storage';

/** These flags say how a folder of images is read. */
export interface LinkFlags extends Pick<LabelFlags, 'classLevel'> {
  /** Whether symbolic links in a folder of images may lead out of it. */
  readonly outsideLinks?: boolean;
}

/** Opens images without needing labels. `readerVersion` pins the rules for reading files. @throws DataError */
export async function openImages(
  path: string,
  kind: string,
  flags: LinkFlags & LabelFlags,
  readerVersion: ReaderVersion = READER_VERSION,
  pluginOptions?: OpenDatasetOptions['pluginOptions'],
): Promise<ImageDataset> {
  const dataset = await openDataset(path, {
    ...labelOptionsOf(flags),
    kind,
    readerVersion,
    pluginOptions,
    outsideLinks: flags.outsideLinks === true,
    allowLooseImages: true,
    allowEmptyClasses: true,
  });
  readsOf(dataset).setPolicy({ limitFlag: null });
  return dataset;
}

/** Checks that `--kind` names a data set format, built in or from a plugin. @throws WorkerUsageError */
export function dataKind(text: string = 'auto'): string {
  const fromPlugins = activePlugins().definitions.filter(({ defines }) => defines === 'dataset');
  const kinds = [...DATA_KINDS, ...fromPlugins.map(({ name }) => name)];
  if (kinds.includes(text)) return text;
  throw new WorkerUsageError(`--kind: expected ${kinds.join(', ')} or the data set of a --plugin, got '${text}'`);
}

/** Returns the absolute path of a source. The built-in emoji set and URLs stay as they are. */
export function absoluteSource(path: string): string {
  return path === 'emoji' || isS3Url(path) ? path : resolve(path);
}
