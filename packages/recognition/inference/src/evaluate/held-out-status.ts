import { listSome } from '@circlet/common';
import type { ImageDataset } from '@circlet/data';
import { findTrainedImages, type Overlap, type TrainingRecord } from '@circlet/data/record';

/** Whether some scored images are of classes that the model has not been trained on. */
export interface HeldOutStatus {
  /** This is null if it cannot be told. */
  readonly heldOut: boolean | null;
  readonly trainedClasses: number;
  /** Whether the images come from the model's own data, of which they are the held-out part. */
  readonly isOwnData: boolean;
  /** This sentence qualifies a score that is not known to be held out. */
  readonly warning: string | null;
}

/** What is known about a model's training, and about the data at hand. */
export interface Evidence {
  readonly record: TrainingRecord;
  /** The classes of the data at hand that were trained on, were held out, or only share a trained class's name. */
  readonly overlap: Overlap;
  /** Whether the data lies where the model's training data lay. */
  readonly isTrainingSource: boolean;
}

/** Tells whether the images `items` are held out. The `record` lists the classes and images of the training. */
export async function heldOutStatus(
  dataset: ImageDataset,
  items: Int32Array,
  evidence: Evidence,
): Promise<HeldOutStatus> {
  const { record, overlap, isTrainingSource } = evidence;
  const labelOf = (item: number): string => dataset.classes[dataset.items.at(item)?.classIndex as number] as string;
  const classes = [...new Set(Array.from(items, labelOf))].filter((name) => name !== '');
  const trained = classes.filter((name) => overlap.trained.has(name));
  const isOwnData = isTrainingSource || overlap.trained.size + overlap.heldOut.size > 0;
  const status = (heldOut: boolean | null, warning: string | null): HeldOutStatus => ({
    heldOut,
    trainedClasses: trained.length,
    isOwnData,
    warning,
  });
  if (trained.length > 0) {
    return status(
      false,
      `${trained.length} of these classes were also trained, so they are not held out: ${listSome(trained, 3)}`,
    );
  }
  // The images of a list of pairs may have no class.
  const { size: numTrainedImages } = await findTrainedImages(record, dataset, {
    items: items.filter((item) => labelOf(item) === ''),
  });
  if (numTrainedImages > 0)
    return status(false, `the model was trained on ${numTrainedImages} of these images, so they are not held out`);
  if (!record.isComplete) {
    const why = isTrainingSource
      ? 'the record of the training data is missing or damaged, and the data cannot be found as it was'
      : 'the model has no readable record of its training data';
    return status(null, `it is unknown whether these classes are held out, because ${why}`);
  }
  // A namesake shares only its name with a trained class. Benchmarks of pairs number their classes, so they are exempt.
  const namesakes = dataset.pairs === undefined ? classes.filter((name) => overlap.namesakes.has(name)) : [];
  if (namesakes.length === 0) return status(true, null);
  return status(
    true,
    `${namesakes.length} classes share only their names with classes of the training data (${listSome(namesakes, 3)}), and count as other classes. If they are the same, expect more errors on new classes`,
  );
}
