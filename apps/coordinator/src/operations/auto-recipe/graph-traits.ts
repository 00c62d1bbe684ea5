import { CircletError } from '@circlet/common';
import type { PretrainedSections } from '../pretrained/pretrained-model.ts';

/** What the recipe's choices need to know about a network from an ONNX file. */
export interface GraphTraits {
  /** The names of each block's parameters, from the image to the embedding. */
  readonly blocks: readonly (readonly string[])[];
  readonly hasAttention: boolean;
  /** Whether the file leaves the image's size free, and the graph also builds at another size. */
  readonly takesAnySize: boolean;
}

/** A graph that runs at this unusual size is taken to run at all multiples of 32. */
const OTHER_SIZE = [160, 128] as const;

/** Returns undefined for any other backbone. */
export async function graphTraits({ onnx, inputShape }: PretrainedSections['model']): Promise<GraphTraits | undefined> {
  if (onnx?.graph === undefined) return undefined;
  const { onnxBackbone } = await import('@circlet/weights');
  const { layers, proto, embeddingDimension } = onnxBackbone(onnx.graph, { inputShape, output: onnx.output });
  const sides = proto.graph.input[0]?.type?.tensorType?.shape?.dim?.slice(1) ?? [];
  // Only the channel axis may have a fixed length.
  let takesAnySize = sides.filter(({ dimValue }) => Number(dimValue) > 0).length <= 1;
  try {
    const resized = { inputShape: [...OTHER_SIZE, inputShape[2]], output: onnx.output } as const;
    takesAnySize &&= onnxBackbone(onnx.graph, resized).embeddingDimension === embeddingDimension;
  } catch (error) {
    if (!(error instanceof CircletError)) throw error;
    takesAnySize = false;
  }
  const hasAttention = proto.graph.node.some(({ opType }) => opType === 'Softmax' || opType === 'Attention');
  return { blocks: layers, hasAttention, takesAnySize };
}

/** Returns the fewest layers, such as `stages.0`, that hold the parameters of this fraction of the blocks and no others. */
export function lowerLayers({ blocks }: GraphTraits, fraction: number): string[] {
  const numLower = Math.floor(fraction * blocks.length);
  const prefixesOf = (name: string): string[] =>
    name.split('.').map((_, at, parts) => parts.slice(0, at + 1).join('.'));
  const upper = new Set(blocks.slice(numLower).flat().flatMap(prefixesOf));
  const lower = blocks.slice(0, numLower).flat();
  return [...new Set(lower.flatMap((name) => prefixesOf(name).find((layer) => !upper.has(layer)) ?? []))];
}
