import { phaseProgress } from '@circlet/common/progress';
import type { ImageDataset } from '@circlet/data';
import {
  type Detector,
  type DetectorFile,
  type Face,
  type FaceDataset,
  type FaceOptions,
  withFaces,
} from '@circlet/data/faces';
import { installForDevice } from '@circlet/tensorflow/install';
import { type ModelProcess, startModelProcess } from '../cluster/processes/model-process.ts';

interface Options extends Pick<FaceOptions, 'valueRange' | 'signal'> {
  readonly device?: string | undefined;
  readonly threads?: number | undefined;
}

/** Finds the faces of a data set. The detector runs in a worker process, which starts only if the cache lacks some. */
export async function findFacesInWorker(
  dataset: ImageDataset,
  file: DetectorFile,
  { device = 'auto', threads, valueRange, signal = new AbortController().signal }: Options,
): Promise<FaceDataset> {
  let started: Promise<ModelProcess<'detector'>> | undefined;
  const detect: Detector['detect'] = async (view, minScore) => {
    started ??= installForDevice(device, signal).then(() =>
      startModelProcess('detector', { file, device, threads }, signal),
    );
    return (await (await started).call({ view, minScore })) as Face[];
  };
  using progress = phaseProgress(process.stderr, 'Finding faces');
  try {
    return await withFaces(dataset, {
      detector: { sha256: file.sha256, detect },
      valueRange,
      signal,
      onShare: progress.onShare,
    });
  } finally {
    await started?.then(
      (worker) => worker.close(),
      () => undefined,
    );
  }
}
