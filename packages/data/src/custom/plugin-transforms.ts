import { callPlugin, describeValue, findDefinition, type OptionValues, pluginFailure } from '@circlet/plugins';
import type { ImageShape } from '../contract.ts';
import { keyedRandom, randomUse } from '../random.ts';
import type { PositionKey } from '../transforms/augment.ts';
import type { RawImage, TransformDefinition } from './define.ts';
import { isBytes } from './plugin-dataset.ts';

/** This is an entry of `data.transforms` in the recipe. `kind` names a transform that a plugin defines. */
export interface TransformEntry {
  readonly kind: string;
  readonly options: OptionValues;
}

/**
 * Applies users' transforms to one image, in place. Each has its own random stream, which depends on the seed and on
 * the image's position: its epoch, step, micro-batch and index within the micro-batch. @throws PluginError
 */
export async function applyTransforms(
  data: Uint8Array,
  shape: ImageShape,
  entries: readonly TransformEntry[],
  [seed, ...position]: PositionKey,
): Promise<void> {
  for (const [index, { kind, options }] of entries.entries()) {
    const definition = findDefinition<TransformDefinition>('transform', kind, []);
    const random = keyedRandom(seed, randomUse.plugin, ...position, index);
    const result: unknown = await callPlugin(definition, () =>
      definition.apply({ ...shape, data }, { options, random }),
    );
    if (result === undefined) continue;
    const image = { ...shape, ...(isBytes(result) ? { data: result } : (result as Partial<RawImage> | null)) };
    if (!isBytes(image.data) || image.data.length !== data.length || image.width !== shape.width) {
      throw pluginFailure(
        definition,
        `returned ${describeValue(result)}. Change image.data in place, or return a Uint8Array of the same ${shape.height} × ${shape.width} × ${shape.channels} values.`,
      );
    }
    data.set(image.data);
  }
}
