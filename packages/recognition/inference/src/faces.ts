// A face model finds and aligns the faces of a photo before it embeds them. This file runs its detector, YuNet.
// A view is one input of the detector: a resized photo, or a tile of a large one.
import type { ProgressStream } from '@circlet/common';
import { phaseProgress } from '@circlet/common/progress';
import type { ImageDataset, Pixels } from '@circlet/data';
import { type Detector, type DetectorFile, smoothWarp, withFaces, yunetFaces } from '@circlet/data/faces';
import type { Recipe } from '@circlet/recipe';
import type { DeviceTensor, Engine } from '@circlet/tensorflow';
import { detectorNetwork } from '@circlet/weights';
import type { Tensor } from '@tensorflow/tfjs-core';
import { batcher, sizesUpTo } from './batcher.ts';

type Run = (image: Pixels) => Promise<Float32Array>;

/**
 * Returns the detector of a file. It compiles a graph for each size of view, at its first use.
 * @param concurrency - The number of views of one size that may run at the same time. It must be 1 on a GPU.
 * @throws DetectorError
 */
export function faceDetector({ bytes, sha256 }: DetectorFile, engine: Engine, concurrency: number = 1): Detector {
  const network = detectorNetwork(bytes);
  const compile = (name: string, { height, width }: Pixels): Run => {
    const program = engine.compile({
      ...{ name, precision: 'fp32', ports: false, cancellable: false, sequential: true, variables: {} },
      inputs: { image: { shape: [1, height, width, 3], dtype: 'uint8' } },
      frozenInputs: {},
      body: ({ inputs }) => ({ output: network.forward(inputs['image'] as Tensor) }),
    });
    const runOne: Run = async ({ values }) => {
      using output = (await program.run({ image: values }))['output'] as DeviceTensor;
      return (await output.read()) as Float32Array;
    };
    // Each size has its own queue, so that a small view does not wait for a large tile.
    return batcher(sizesUpTo(concurrency), (images: readonly Pixels[]) => Promise.all(images.map(runOne)));
  };
  const runs = new Map<string, Run>();
  const run: Run = (image) => {
    const name = `detect_${image.height}_${image.width}`;
    if (!runs.has(name)) runs.set(name, compile(name, image));
    return (runs.get(name) as Run)(image);
  };
  const detect: Detector['detect'] = async (view, minScore) => {
    // For a graph of a fixed size, the view is shrunk to fit, and the coordinates of its faces are scaled back.
    const size = network.fixedSize ?? view;
    const scale = Math.min(1, size.height / view.height, size.width / view.width);
    // The warp's matrix is [[a, −b, tx], [b, a, ty]], so this one only scales.
    const input = size === view ? view : smoothWarp(view, { a: scale, b: 0, tx: 0, ty: 0 }, size);
    return yunetFaces(await run(input), input, minScore).map(({ box, landmarks, score }) => ({
      box: box.map((at) => at / scale),
      landmarks: landmarks.map((at) => at / scale),
      score,
    }));
  };
  return { sha256, detect, concurrency };
}

export interface ModelInputOptions {
  readonly recipe: Recipe;
  /** Only a face model has one. */
  readonly detector?: Detector | undefined;
  /** The indices of the images that will be embedded. Default: all. */
  readonly items?: Int32Array | undefined;
  /** Receives the sentences about photos with no face or several. */
  readonly print?: ((line: string) => void) | undefined;
  readonly stream?: ProgressStream | undefined;
}

/** Returns a data set as a model takes it, which for a face model is the main face of each photo. @throws as `withFaces` */
export async function asModelInput(dataset: ImageDataset, options: ModelInputOptions): Promise<ImageDataset> {
  const { recipe, detector, items, print, stream } = options;
  if (detector === undefined) return dataset;
  using progress = stream && phaseProgress(stream, 'Finding faces');
  const { valueRange } = recipe.data.resize;
  const found = await withFaces(dataset, { detector, valueRange, items, onShare: progress?.onShare });
  found.warnings.forEach((warning) => print?.(warning));
  return found.dataset;
}
