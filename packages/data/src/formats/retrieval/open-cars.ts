import { dataFolder, type LinkOptions } from '../../core/data-folder.ts';
import type { ImageDataset } from '../../core/image-dataset.ts';
import { FormatError } from '../../errors.ts';
import { listedDataset, type ListedImage } from '../listed.ts';
import { type MatValue, readMat } from '../mat/read-mat.ts';

const FORMAT = 'Cars196';

/** Published retrieval results split all images by class. The original train and test split is for classification. */
const NUM_TRAIN_CLASSES = 98;

/** The data set comes in three layouts. Each is a list of pairs: an annotation file, and the folder of its images. */
const LAYOUTS: readonly (readonly (readonly [annotations: string, imageFolder: string])[])[] = [
  [['cars_annos.mat', '']],
  // The labeled test annotations were published later, and copies of the data set keep them in either folder.
  ...['devkit/', ''].map((folder): [string, string][] => [
    ['devkit/cars_train_annos.mat', 'cars_train'],
    [`${folder}cars_test_annos_withlabels.mat`, 'cars_test'],
  ]),
];

/**
 * Opens the Cars196 retrieval benchmark, with classes 1 to 98 as `train` and 99 to 196 as `test`. It needs
 * `cars_annos.mat` and `car_ims`, or else `devkit/cars_train_annos.mat`, `cars_test_annos_withlabels.mat`, `cars_train`
 * and `cars_test`.
 * Source: KevinMusgrave/pytorch-metric-learning src/pytorch_metric_learning/datasets/cars196.py.
 *
 * @throws FormatError, FormatUnsupportedError, DataMissingError, OutsideLinkError
 */
export function openCars(path: string, options: LinkOptions): ImageDataset {
  const folder = dataFolder(path, options);
  const layout = LAYOUTS.find((files) => files.every(([annotations]) => folder.has(annotations)));
  if (layout === undefined) {
    const found = 'it has neither cars_annos.mat nor devkit/cars_train_annos.mat and cars_test_annos_withlabels.mat';
    throw new FormatError(path, FORMAT, found);
  }
  const images = layout.flatMap(([annotations, imageFolder]) =>
    readAnnotations(folder.pathOf(annotations), imageFolder),
  );
  return listedDataset({ path, folder, images });
}

function readAnnotations(file: string, folder: string): ListedImage[] {
  const annotations = readMat(file).get('annotations');
  if (annotations?.kind !== 'structs') throw new FormatError(file, FORMAT, 'it has no annotations');
  return annotations.values.map((annotation, index) => {
    const name = annotation.get('relative_im_path') ?? annotation.get('fname');
    const label = numberOf(annotation.get('class'));
    if (name?.kind !== 'text' || label === null) {
      throw new FormatError(file, FORMAT, `annotation ${index + 1} has no name or no class`);
    }
    const id = folder === '' ? name.text : `${folder}/${name.text}`;
    return { id, className: String(label).padStart(3, '0'), part: label <= NUM_TRAIN_CLASSES ? 'train' : 'test' };
  });
}

function numberOf(value: MatValue | undefined): number | null {
  const number = value?.kind === 'numbers' ? value.values[0] : undefined;
  return number !== undefined && Number.isInteger(number) && number > 0 && number < 2 ** 31 ? number : null;
}
