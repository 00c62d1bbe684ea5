import type { OpTable } from '../op.ts';
import { ACTIVATION_OPS } from './activations.ts';
import { ATTENTION } from './attention.ts';
import { EINSUM } from './einsum.ts';
import { ELEMENTWISE_OPS } from './elementwise.ts';
import { FILLING_OPS } from './filling.ts';
import { INDEXING_OPS } from './indexing.ts';
import { LAYER_OPS } from './layers.ts';
import { PRODUCT_OPS } from './products.ts';
import { REDUCTION_OPS } from './reductions.ts';
import { RESAMPLING_OPS } from './resample.ts';
import { SHAPE_OPS } from './shapes.ts';
import { WINDOW_OPS } from './windows.ts';

/** All supported ops, by their ONNX names. */
export const OPS: OpTable = {
  ...SHAPE_OPS,
  ...WINDOW_OPS,
  ...PRODUCT_OPS,
  ...LAYER_OPS,
  ...RESAMPLING_OPS,
  ...ELEMENTWISE_OPS,
  ...ACTIVATION_OPS,
  ...REDUCTION_OPS,
  ...INDEXING_OPS,
  ...FILLING_OPS,
  Attention: ATTENTION,
  Einsum: EINSUM,
};
