// A face model finds and aligns the faces of a photo before it embeds them. This file runs its detector.
import type { ProgressStream } from '@circlet/common';
import { phaseProgress } from '@circlet/common/progress';
import type { ImageDataset, Pixels } from '@circlet/data';
import { type Detector, type DetectorFile, smoothWarp, withFaces, yunetFaces } from '@circlet/data/faces';
import type { Recipe } from '@circlet/recipe';
import type { DeviceTensor, Engine, Program } from '@circlet/tensorflow';
import { detectorNetwork } from '@circlet/weights';
import type { Tensor } from '@tensorflow/tfjs-core';
import { batcher } from './batcher.ts';

/** Returns the detector of a file. It compiles a graph for each size of view, at its first use. @throws DetectorError */
export function faceDetector({ bytes, sha256 }: DetectorFile, engine: Engine): Detector {
  const network = detectorNetwork(bytes);
  const programs = new Map<string, Program>();
  const programFor = ({ height, width }: Pixels): Program => {
    const name = `detect_${height}_${width}`;
    const program =
      programs.get(name) ??
      engine.compile({
        ...{ name, precision: 'fp32', ports: false, cancellable: false, sequential: true, variables: {} },
        inputs: { image: { shape: [1, height, width, 3], dtype: 'uint8' } },
        body: ({ inputs }) => ({ output: network.forward(inputs['image'] as Tensor) }),
      });
    programs.set(name, program);
    return program;
  };
  // A program runs one call at a time.
  const run = batcher([1], async (images: readonly Pixels[]) => {
    const image = images[0] as Pixels;
    using output = (await programFor(image).run({ image: image.values }))['output'] as DeviceTensor;
    return [(await output.read()) as Float32Array];
  });
  const detect: Detector['detect'] = async (view, minScore) => {
    const size = network.fixedSize ?? view;
    const scale = Math.min(1, size.height / view.height, size.width / view.width);
    const input = size === view ? view : smoothWarp(view, { a: scale, b: 0, tx: 0, ty: 0 }, size);
    return yunetFaces(await run(input), input, minScore).map(({ box, landmarks, score }) => ({
      box: box.map((at) => at / scale),
      landmarks: landmarks.map((at) => at / scale),
      score,
    }));
  };
  return { sha256, detect };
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
