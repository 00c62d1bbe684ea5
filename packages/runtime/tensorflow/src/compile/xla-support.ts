import { DT } from '../dtypes.ts';
import type { OpAttribute } from '../native-binding.ts';
import type { Runtime } from '../runtime.ts';
import { BETWEEN_SEGMENTS } from './device-collectives.ts';
import { boolAttribute, type GraphNode, type RecordedOp } from './graph.ts';
import { PRODUCT_OPS } from './precision.ts';

/** XLA has no kernel for these ops, which tfjs or Circlet can add to a graph. */
const LACKED_OPS: ReadonlySet<string> = new Set(
  `QueueEnqueueV2 QueueDequeueV2 Timestamp CropAndResize Dilation2D Dilation2DBackpropFilter Dilation2DBackpropInput
   ImageProjectiveTransformV3 ResizeNearestNeighborGrad`.split(/\s+/),
);

/** These ops hand a collective op its buffer. TensorFlow's kernels copy nothing for that, and XLA's would. */
const HANDOVER_OPS: ReadonlySet<string> = new Set(['Bitcast', 'Snapshot']);

/**
 * This attribute marks the split of a flat variable, which TensorFlow does without a copy. XLA would fuse each part's offset into
 * the kernels that read it, so equal layers could share no kernel, and compiling would take almost twice as long.
 */
export const SPLITS_VARIABLE: OpAttribute = boolAttribute('_circlet_splits_variable', true);

/** Returns whether an op belongs into a segment. TensorFlow's own kernels run the others, apart from a bucket's calls to NCCL. */
export function isCompiled({ hasUnwantedTf32 }: Runtime, op: RecordedOp): boolean {
  const { type, inputs } = op;
  const operands = inputs.flat();
  if (op.attributes.includes(BETWEEN_SEGMENTS)) return false;
  if (op.attributes.includes(SPLITS_VARIABLE)) return false;
  if (LACKED_OPS.has(type) || HANDOVER_OPS.has(type) || drawsRandomNumbers(type, operands)) return false;
  return !(hasUnwantedTf32 === true && PRODUCT_OPS.has(type) && operands.some(({ dtype }) => dtype === DT.FLOAT));
}

/**
 * XLA would draw other numbers from a seed than TensorFlow's kernel does. The ops that derive that kernel's pair of seeds
 * stay with it, because it reads them on the host.
 */
function drawsRandomNumbers(type: string, [first]: readonly GraphNode[]): boolean {
  const derivesSeeds = (type === 'Unpack' || type === 'Sub') && first?.dtype === DT.INT32 && first.shape.at(-1) === 2;
  return derivesSeeds || type === 'StatelessRandomUniform';
}
