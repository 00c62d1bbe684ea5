import { BUILT_IN_BACKBONES } from '@circlet/backbone/built-ins';
import type { ModelRecipe } from './recipe.ts';

/** These options of a backbone do not change what its trained weights compute. */
const TRAINING_OPTIONS = ['dropout', 'diversityWeight', 'zeroInitResidual'];

/** Returns the keys of `model` that weights need to give their embeddings. Most do not show in the tensors' shapes. */
export function networkSettings(model: ModelRecipe): Record<string, string> {
  const { backbone, inputShape, options } = model;
  const own = Object.keys(BUILT_IN_BACKBONES.find(({ name }) => name === backbone)?.options ?? {});
  const pooling = model.pooling ?? (backbone === 'bn-inception' ? 'maximum' : 'average');
  const declared = Object.entries({ ...model, pooling }).filter(
    ([key]) => own.includes(key) && !TRAINING_OPTIONS.includes(key),
  );
  // PCB contains a ResNet50 whose last stride is fixed.
  const fixed = backbone === 'pcb' && { lastStride: 1 };
  const all = Object.entries({ backbone, inputShape, options, ...fixed, ...Object.fromEntries(declared) });
  const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));
  return Object.fromEntries(all.flatMap(([key, value]) => (value === undefined ? [] : [[key, textOf(value)]])));
}
