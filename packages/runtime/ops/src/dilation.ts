import type * as tf from '@tensorflow/tfjs-core';

/** The arguments of `spaceToBatchND` before an undilated VALID convolution, and of `batchToSpaceND` after it. */
export interface DilationBlocks {
  readonly block: number[];
  readonly paddings: number[][];
  readonly crops: number[][];
}

/**
 * A convolution with dilation d is an ordinary one on each of the d × d interleaved grids of its input. Moving those
 * grids into the batch, as `tf.nn.atrous_conv2d` does in Python, needs no kernel that knows dilation.
 */
export function dilationBlocks(info: tf.backend_util.Conv2DInfo): DilationBlocks {
  const { inHeight, inWidth, dilationHeight, dilationWidth } = info;
  const { top, bottom, left, right } = info.padInfo;
  const toMultiple = (size: number, dilation: number): number => (dilation - (size % dilation)) % dilation;
  const extraRows = toMultiple(top + inHeight + bottom, dilationHeight);
  const extraColumns = toMultiple(left + inWidth + right, dilationWidth);
  return {
    block: [dilationHeight, dilationWidth],
    paddings: [[top, bottom + extraRows], [left, right + extraColumns]], // prettier-ignore
    crops: [[0, extraRows], [0, extraColumns]], // prettier-ignore
  };
}
