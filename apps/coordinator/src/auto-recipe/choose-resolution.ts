import type { ImageSize } from '@circlet/data';
import { type DataRecipe, type ModelRecipe, vitFeatures } from '@circlet/recipe';
import { describeFraming, wholePicture } from '../pretrained/framing.ts';
import type { PretrainedSections } from '../pretrained/pretrained-model.ts';
import type { Situation } from './situation.ts';

type Model = PretrainedSections['model'];
type Cpu = Pick<Situation, 'numCores' | 'isBf16'>;

/** The input has at most about MAX_SIDE² pixels, and small images are enlarged to at least about MIN_SIDE². */
const MAX_SIDE = 224;
const MIN_SIDE = 112;
/** Saving time never shrinks the side below these. A frozen backbone cannot adapt to small images, so needs more. */
const MIN_SIDE_FOR_SPEED = { trained: 140, frozen: 168 };
/** All passes through the backbone in a training run on a CPU should together fit into this time. */
export const BUDGET_SECONDS: number = 12 * 60;
/** One AVX2 core reaches about this rate in a backbone's forward pass, decoding included. */
const FLOPS_PER_CORE = 50e9;
/** A CPU that computes in bf16 is about this many times as fast. */
const BF16_SPEEDUP = 1.75;
/** Images this elongated, such as standing people, get an input of their own shape instead of a square. */
const ELONGATED_ASPECT = 1.9;
const MAX_ASPECT = 4;
/** The operations of a forward pass at 224×224. Other convolutional networks count as a ResNet50. */
const RESNET_FLOPS: Readonly<Record<string, number>> = { resnet18: 3.6e9, resnet34: 7.3e9 };
const RESNET50_FLOPS = 8.2e9;

export interface Resolution {
  readonly inputShape: ModelRecipe['inputShape'];
  readonly resize: DataRecipe['resize'];
  /** The options of the random resized crop, whose aspect ratios follow the images', so that it stretches them as evaluation does. */
  readonly crop: { readonly scale: readonly [number, number]; readonly ratio: readonly [number, number] };
  readonly reason: string;
}

/**
 * Chooses the network's input size from the typical size of the images and the time that a CPU needs.
 *
 * @param budget - The run's cost, counted in forward passes of one image. Null means that time does not matter.
 * @param fixed - A size that the user or a trained model has decided.
 */
export function chooseResolution(
  { model, data }: PretrainedSections,
  { height, width }: ImageSize,
  budget: { readonly numPasses: number; readonly cpu: Cpu; readonly isFrozen: boolean } | null,
  fixed: ModelRecipe['inputShape'] | undefined,
): Resolution {
  const isElongated = Math.max(height / width, width / height) >= ELONGATED_ASPECT;
  const aspect = isElongated ? Math.min(MAX_ASPECT, Math.max(1 / MAX_ASPECT, height / width)) : 1;
  const unit = model.backbone === 'vit' ? (model.vit?.patchSize ?? 14) : 16;
  const shapeOf = (side: number): ModelRecipe['inputShape'] => {
    const snapped = (length: number): number => unit * Math.round(length / unit);
    return [snapped(side * Math.sqrt(aspect)), snapped(side / Math.sqrt(aspect)), 3];
  };
  // Pretrained features gain from enlarging small images, up to about twice their size.
  const maxUsefulSide = Math.min(MAX_SIDE, Math.max(MIN_SIDE, 2 * Math.sqrt(height * width)));
  const isSlow = (side: number): boolean =>
    budget !== null &&
    budget.numPasses * passSeconds({ ...model, inputShape: shapeOf(side) }, budget.cpu) > BUDGET_SECONDS;
  const minSide = MIN_SIDE_FOR_SPEED[budget?.isFrozen === true ? 'frozen' : 'trained'];
  let side = maxUsefulSide;
  while (isSlow(side) && side - unit >= minSide) side -= unit;
  const inputShape = fixed ?? shapeOf(side);
  const ratio = width / height;
  // libvips shrinks a large JPEG while it decodes it, which PIL's exact kernels cannot.
  const kernel = data.resize.kernel === 'pil-bicubic' ? 'cubic' : data.resize.kernel;
  const resize = wholePicture({ ...data.resize, kernel });
  const because =
    fixed !== undefined
      ? ''
      : side < maxUsefulSide
        ? ', which keeps the time down. The pretrained model is evaluated at this size too'
        : maxUsefulSide < MAX_SIDE
          ? ', because they are small'
          : '';
  return {
    inputShape,
    resize,
    crop: { scale: [0.3, 1], ratio: [(3 / 4) * ratio, (4 / 3) * ratio] },
    reason: `Typical images have ${height}×${width} pixels (height × width) and are resized to ${inputShape[0]}×${inputShape[1]}${because}. The model sees ${describeFraming(resize, inputShape, { height, width })}.`,
  };
}

/** Estimates the seconds of one image's forward pass on a CPU. */
export function passSeconds(model: Model, { numCores, isBf16 }: Cpu): number {
  const flopsPerSecond = numCores * FLOPS_PER_CORE * (isBf16 ? BF16_SPEEDUP : 1);
  const pixels = model.inputShape[0] * model.inputShape[1];
  if (model.backbone !== 'vit') {
    return ((RESNET_FLOPS[model.backbone] ?? RESNET50_FLOPS) * pixels) / 224 ** 2 / flopsPerSecond;
  }
  const { patchSize = 14 } = model.vit ?? {};
  const tokens = pixels / patchSize ** 2;
  const features = vitFeatures({ vit: model.vit && { ...model.vit, pooling: 'class' }, width: 1 });
  const perBlock = 24 * tokens * features ** 2 + 4 * tokens ** 2 * features;
  return (vitDepth(model.vit) * perBlock) / flopsPerSecond;
}

/** Returns the number of a ViT's blocks. */
export function vitDepth(vit: Model['vit']): number {
  return vit?.size === 'large' ? 24 : 12;
}
