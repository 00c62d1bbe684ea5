import { resolve } from 'node:path';
import { LAYOUTS } from '../core/layout.ts';
import { DataOptionsError } from '../errors.ts';
import type { OpenDatasetOptions } from './open-dataset.ts';

/** The command-line flags that say how a data set is labeled, as text. */
export interface LabelFlags {
  readonly layout?: string | undefined;
  readonly namePattern?: string | undefined;
  readonly cameraPattern?: string | undefined;
  readonly columns?: string | undefined;
  readonly imageRoot?: string | undefined;
}

/** Returns the options of `openDataset` for the flags that were given. @throws DataOptionsError */
export function labelOptionsOf(flags: LabelFlags): OpenDatasetOptions {
  const { namePattern, cameraPattern, columns, imageRoot } = flags;
  const layout = LAYOUTS.find((name) => name === flags.layout);
  if (layout === undefined && flags.layout !== undefined) {
    throw new DataOptionsError([`--layout must be one of ${LAYOUTS.join(', ')}, got '${flags.layout}'`]);
  }
  return {
    ...(layout !== undefined && { layout }),
    ...(namePattern !== undefined && { namePattern }),
    ...(cameraPattern !== undefined && { sourcePattern: cameraPattern }),
    ...(columns !== undefined && { columns }),
    ...(imageRoot !== undefined && { imageRoot: resolve(imageRoot) }),
  };
}
