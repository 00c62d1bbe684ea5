import { maxPool, relu } from '@circlet/ops';
import type { ImageShape } from '../input-size.ts';
import { normalisedConvolution } from '../layers/folded-layers.ts';
import { type Layer, recomputedLayer, sequence } from '../layers/layers.ts';
import type { NetworkTable } from '../network-table.ts';
import { BOTTLENECK_EXPANSION, bottleneckBlock, kaimingNormal } from './bottleneck-block.ts';
import { halvingMaxPool } from './inception-module.ts';

const STAGE_BLOCKS = [3, 4, 6, 3] as const;

export interface TrunkOptions {
  readonly inputShape: ImageShape;
  readonly widthMultiplier: number;
  readonly lastStride: 1 | 2;
  readonly stemPool: 'padded' | 'ceil';
  readonly recompute: readonly number[];
}

/** Of the map that comes out: 2,048 at full width. */
export function trunkChannels(widthMultiplier: number): number {
  return 64 * widthMultiplier * 8 * BOTTLENECK_EXPANSION;
}

/** ResNet50 up to its last map, at 1/16 of the image with a last stride of 1. */
export function resnet50Trunk(table: NetworkTable, options: TrunkOptions): Layer {
  const { inputShape, widthMultiplier, lastStride, stemPool, recompute } = options;
  const width = 64 * widthMultiplier;
  const body: Layer[] = [
    normalisedConvolution(table, 'conv1', 'bn1', {
      from: inputShape[2],
      to: width,
      size: 7,
      stride: 2,
      initializer: kaimingNormal(7, width),
    }),
    stemPool === 'ceil'
      ? (x_BHWC) => halvingMaxPool(relu(x_BHWC))
      : (x_BHWC) => maxPool(relu(x_BHWC), { size: 3, stride: 2, padding: 1 }),
  ];
  let from = width;
  STAGE_BLOCKS.forEach((numBlocks, stage) => {
    const to = width * 2 ** stage * BOTTLENECK_EXPANSION;
    const stride = [1, 2, 2, lastStride][stage] ?? 1;
    for (let block = 0; block < numBlocks; block += 1) {
      const options = { from, to, stride: block === 0 ? stride : 1 };
      const layer = bottleneckBlock(table, `layer${stage + 1}.${block}`, options);
      body.push(recompute.includes(stage + 1) ? recomputedLayer(layer) : layer);
      from = to;
    }
  });
  return sequence(...body);
}
