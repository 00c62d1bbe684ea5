import type { ImageSize } from '@circlet/data';
import { type ModelRecipe, vitFeatures } from '@circlet/recipe';
import type { PretrainedSections } from '../pretrained/pretrained-model.ts';

type Model = PretrainedSections['model'];
type Shape = ModelRecipe['inputShape'];

/** The input has at most about MAX_SIDE² pixels. Neither small images nor a short time make it smaller than MIN_SIDE². */
const MAX_SIDE = 224;
const MIN_SIDE = 112;
/** Images this elongated, such as standing people, get an input of their own shape instead of a square. */
const ELONGATED_ASPECT = 1.9;
const MAX_ASPECT = 4;

/** Returns the input sizes that suit a model and images of this typical size, from the best to the fastest. */
export function inputShapes(model: Model, { height, width }: ImageSize): Shape[] {
  const isElongated = Math.max(height / width, width / height) >= ELONGATED_ASPECT;
  const aspect = isElongated ? Math.min(MAX_ASPECT, Math.max(1 / MAX_ASPECT, height / width)) : 1;
  // Each side is a multiple of a ViT's patch size, or of another network's assumed stride.
  const stride = model.backbone === 'onnx' ? 32 : 16;
  const unit = model.backbone === 'vit' ? (model.vit?.patchSize ?? 14) : stride;
  const snapped = (length: number): number => unit * Math.round(length / unit);
  // Pretrained features gain from enlarging small images, up to about twice their size.
  const maxSide = Math.min(MAX_SIDE, Math.max(MIN_SIDE, 2 * Math.sqrt(height * width)));
  return Array.from({ length: 1 + Math.floor((maxSide - MIN_SIDE) / unit) }, (_, index) => {
    const side = maxSide - index * unit;
    return [snapped(side * Math.sqrt(aspect)), snapped(side / Math.sqrt(aspect)), model.inputShape[2]];
  });
}

/** Returns how many times as many operations a model needs for one input size as for another. */
export function relativeCost(model: Model, shape: Shape, reference: Shape): number {
  const costOf = ([height, width]: Shape): number => {
    if (model.backbone !== 'vit') return height * width;
    // A block's linear layers cost 24 · tokens · features², and its attention 4 · tokens² · features.
    const tokens = (height * width) / (model.vit?.patchSize ?? 14) ** 2;
    // Their sum is proportional to tokens · (tokens + 6 · features). With class-token pooling and a width multiplier
    // of 1, `vitFeatures` gives the standard hidden size, such as 384 for ViT-S.
    return tokens * (tokens + 6 * vitFeatures({ vit: model.vit && { ...model.vit, pooling: 'class' }, width: 1 }));
  };
  return costOf(shape) / costOf(reference);
}
