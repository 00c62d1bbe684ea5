// The intermediate representation of a network's inference graph, from which the ONNX, tfjs and SavedModel writers
// work. Feature maps are BHWC, filters HWIO, and linear layers [in, out] over features flattened in HWC order.

/**
 * A network is traced on this many images, which costs nothing because no values are computed. The number is a prime
 * that no usual layer has as a size, so its multiples in a shape are the sizes that depend on the batch.
 */
export const TRACED_BATCH = 347;

export function isBatchSized(size: number): boolean {
  return size > 0 && size % TRACED_BATCH === 0;
}

/** An op with its operands and attributes. */
export type GraphOp =
  /** The padding consists of zeros. */
  | {
      readonly kind: 'convolution';
      readonly x: GraphValue;
      readonly filter: Constant;
      readonly bias: Constant | null;
      readonly stride: number;
      readonly padding: Padding;
      /** As in PyTorch: the filter is [H, W, C / groups, O]. Default 1. */
      readonly groups?: number;
      /** Default: 1 along both axes. */
      readonly dilation?: Sides;
    }
  /** y = (x − mean) / √(variance + ε) · scale + offset over the last axis. */
  | {
      readonly kind: 'batchNorm';
      readonly x: GraphValue;
      readonly scale: Constant;
      readonly offset: Constant;
      readonly mean: Constant;
      readonly variance: Constant;
      readonly epsilon: number;
    }
  | { readonly kind: 'prelu'; readonly x: GraphValue; readonly slope: Constant }
  | { readonly kind: 'relu' | 'sigmoid'; readonly x: GraphValue }
  | { readonly kind: 'unary'; readonly name: (typeof UNARY_OPS)[number]; readonly x: GraphValue }
  /** The padding counts as −∞. */
  | {
      readonly kind: 'maxPool';
      readonly x: GraphValue;
      readonly size: Sides;
      readonly stride: Sides;
      readonly padding: number;
      /** The padding of each edge, if the four differ. It then replaces `padding`. */
      readonly sides?: Padding;
    }
  | { readonly kind: 'averagePool'; readonly x: GraphValue; readonly size: Sides; readonly stride: Sides }
  /** This adds zeros before and after each axis. */
  | { readonly kind: 'pad'; readonly x: GraphValue; readonly paddings: readonly (readonly [number, number])[] }
  | {
      readonly kind: 'slice';
      readonly x: GraphValue;
      readonly axis: number;
      readonly first: number;
      readonly count: number;
    }
  | { readonly kind: 'gather'; readonly x: GraphValue; readonly axis: number; readonly indices: readonly number[] }
  | { readonly kind: 'concat'; readonly xs: readonly GraphValue[]; readonly axis: number }
  /** `xs` is [a, b, ifTrue, ifFalse], as in `torch.where(a > b, ifTrue, ifFalse)` for the comparison `Greater`. */
  | { readonly kind: 'select'; readonly comparison: Comparison; readonly xs: readonly GraphValue[] }
  /** This averages a feature map over height and width, to [B, C]. */
  | { readonly kind: 'mean'; readonly x: GraphValue }
  | {
      readonly kind: 'reduce';
      readonly name: Reduction;
      readonly x: GraphValue;
      readonly axes: readonly number[];
      readonly keepDims: boolean;
    }
  /** This reshapes a feature map to [B, H · W · C]. */
  | { readonly kind: 'flatten'; readonly x: GraphValue }
  | { readonly kind: 'linear'; readonly x: GraphValue; readonly weight: Constant; readonly bias: Constant | null }
  /** Here `sides` is not a padding but the new shape, with -1 for the size that depends on the batch. */
  | { readonly kind: 'reshape'; readonly x: GraphValue; readonly sides: readonly number[] }
  | { readonly kind: 'transpose'; readonly x: GraphValue; readonly order: readonly number[] }
  /** The softmax is over the last axis. */
  | { readonly kind: 'softmax'; readonly x: GraphValue }
  | { readonly kind: 'batchMatMul'; readonly a: GraphValue; readonly b: GraphValue }
  | { readonly kind: Elementwise; readonly a: GraphValue; readonly b: GraphValue };

/** These have the same name and meaning in tfjs, TensorFlow and ONNX. */
export const UNARY_OPS = ['Abs', 'Cos', 'Elu', 'Erf', 'Exp', 'Log', 'Neg', 'Sin', 'Softplus', 'Sqrt', 'Tanh'] as const;

export type Reduction = 'Sum' | 'Mean' | 'Max' | 'Min';

export type Comparison = 'Greater' | 'Equal';

/** The operands are broadcast as in NumPy. */
export type Elementwise = 'add' | 'subtract' | 'multiply' | 'divide' | 'maximum' | 'minimum' | 'power';

/** A window's size, stride or dilation along the two spatial axes. The `sides` fields of ops are not of this type. */
export type Sides = readonly [height: number, width: number];

export type Padding = readonly [top: number, bottom: number, left: number, right: number];

export type GraphValue = Constant | Computed | { readonly kind: 'input'; readonly shape: readonly number[] };

export interface Constant {
  readonly kind: 'constant';
  /** A parameter's or buffer's name, or a generated one. Constants of one name are equal, as when a layer is reused. */
  readonly name: string;
  readonly shape: readonly number[];
  readonly values: Float32Array;
}

export interface Computed {
  readonly kind: 'computed';
  /** The shape for a batch of `TRACED_BATCH` images. */
  readonly shape: readonly number[];
  readonly op: GraphOp;
}

/** The values that an op takes, constants included. */
export function operands(op: GraphOp): GraphValue[] {
  switch (op.kind) {
    case 'convolution':
      return [op.x, op.filter, ...(op.bias === null ? [] : [op.bias])];
    case 'batchNorm':
      return [op.x, op.scale, op.offset, op.mean, op.variance];
    case 'prelu':
      return [op.x, op.slope];
    case 'linear':
      return [op.x, op.weight, ...(op.bias === null ? [] : [op.bias])];
    default:
      if ('xs' in op) return [...op.xs];
      return 'x' in op ? [op.x] : [op.a, op.b];
  }
}

/** Returns the graph's values in topological order, with `output` last. */
export function inOrder(output: GraphValue): GraphValue[] {
  const order = new Set<GraphValue>();
  // The search is iterative, because a network of 200 layers could overflow the call stack.
  const stack: GraphValue[] = [output];
  while (stack.length > 0) {
    const value = stack.at(-1) as GraphValue;
    const needed = value.kind === 'computed' ? operands(value.op).filter((operand) => !order.has(operand)) : [];
    if (needed.length > 0 && !order.has(value)) stack.push(...needed.reverse());
    else {
      order.add(value);
      stack.pop();
    }
  }
  return [...order];
}

/** Returns the channels of the feature map that x is the flattening of, or 0. Other formats flatten in CHW order. */
export function channelsBeforeFlatten(x: GraphValue): number {
  return x.kind === 'computed' && x.op.kind === 'flatten' ? (x.op.x.shape[3] ?? 0) : 0;
}
