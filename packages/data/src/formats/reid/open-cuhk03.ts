import { basename, dirname, join } from 'node:path';
import type { Part } from '../../contract.ts';
import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import { pathExists } from '../../core/disk-faults.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { type MatValue, readMat } from '../mat/read-mat.ts';
import { openCuhk03Splits } from './cuhk03-splits.ts';

const FORMAT = 'CUHK03';

/** This maps the variables of the MATLAB file to the splits that they list. */
const PARTS: Readonly<Record<string, Part>> = { train_idx: 'train', query_idx: 'query', gallery_idx: 'gallery' };

/**
 * Opens the CUHK03 re-ID benchmark in the 767/700 split (Zhong et al., CVPR 2017). `path` is the folder
 * `images_labeled` or `images_detected`, beside `cuhk03_new_protocol_config_labeled.mat` or `…_detected.mat`. It may
 * also be a JSON splits file, which can have the classic splits. The original cuhk-03.mat is HDF5 and is not supported.
 * Source: JDAI-CV/fast-reid fastreid/data/datasets/cuhk03.py.
 *
 * @throws FormatError, FormatUnsupportedError, DataMissingError, OutsideLinkError
 */
export function openCuhk03(path: string, options: LinkOptions): ImageDataset {
  if (path.endsWith('.json')) return openCuhk03Splits(path, options);
  const folder = dataFolder(path, options);
  const root = folder.path;
  const variant = /^images_(labeled|detected)$/.exec(basename(root))?.[1];
  if (variant === undefined) {
    const found = pathExists(join(root, 'images_labeled')) ? 'it holds several' : `it is called ${basename(root)}`;
    throw new FormatError(path, FORMAT, `name its folder images_labeled or images_detected, ${found}`);
  }
  const file = dataFolder(dirname(root), options).pathOf(`cuhk03_new_protocol_config_${variant}.mat`);
  const matVariables = readMat(file);
  const names = matVariables.get('filelist');
  const labels = matVariables.get('labels');
  if (names?.kind !== 'cells' || labels?.kind !== 'numbers' || names.values.length !== labels.values.length) {
    throw new FormatError(file, FORMAT, 'it has no list of files with as many labels');
  }
  const images = Object.entries(PARTS).flatMap(([variable, part]) =>
    indicesOf(file, matVariables.get(variable), variable, names.values.length).map((index): ListedImage => {
      const name = names.values[index];
      const id = name?.kind === 'text' ? name.text : '';
      // The fields of a name are the camera pair, the person within that pair, the camera and the image.
      const camera = /^\d_\d{1,4}_([12])_\d{1,3}\./.exec(id)?.[1];
      if (camera === undefined)
        throw new FormatError(file, FORMAT, `expected names such as 2_037_1_04.png, got '${id}'`);
      const className = `${part === 'train' ? 'train' : 'test'}/${String(labels.values[index]).padStart(4, '0')}`;
      return { id, className, source: camera, part };
    }),
  );
  return listedDataset({ path, name: `CUHK03 ${variant}`, folder, images });
}

/** Validates MATLAB's 1-based indices, and converts them to 0-based ones. */
function indicesOf(file: string, value: MatValue | undefined, variable: string, end: number): number[] {
  const indices = value?.kind === 'numbers' ? Array.from(value.values, (index) => index - 1) : [];
  if (indices.length > 0 && indices.every((index) => Number.isInteger(index) && index >= 0 && index < end))
    return indices;
  throw new FormatError(file, FORMAT, `${variable}: expected numbers of files from 1 to ${end}`);
}
