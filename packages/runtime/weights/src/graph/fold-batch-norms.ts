import { isDeepEqual } from '@circlet/common/internal/realms';
import { UnsupportedOpError } from '../errors.ts';
import { type Computed, type Constant, type GraphOp, type GraphValue, inOrder, operands } from './graph.ts';

type Op<K extends GraphOp['kind']> = Extract<GraphOp, { kind: K }>;

/**
 * Folds each batch norm into the convolution or linear layer before it, or into the linear layer after it. A norm stays
 * if another op also uses its input, or if only a convolution follows it, whose zero padding would have to become the
 * norm's shift. The arithmetic is float64, rounded once.
 */
export function foldBatchNorms(output: Computed): Computed {
  const uses = new Map<GraphValue, number>();
  const order = inOrder(output);
  for (const value of order) {
    if (value.kind !== 'computed') continue;
    for (const operand of operands(value.op)) uses.set(operand, (uses.get(operand) ?? 0) + 1);
  }
  const replacements = new Map<GraphValue, GraphValue>();
  /** Returns the already folded op of a value that has exactly one consumer, and otherwise null. */
  const soleUseOp = (value: GraphValue): GraphOp | null => {
    const replacement = replacements.get(value);
    return uses.get(value) === 1 && replacement?.kind === 'computed' ? replacement.op : null;
  };
  for (const value of order) {
    if (value.kind !== 'computed') {
      replacements.set(value, value);
      continue;
    }
    const { op, shape } = value;
    const folded = foldedOp(op, soleUseOp) ?? withOperands(op, (operand) => replacements.get(operand) as GraphValue);
    replacements.set(value, { kind: 'computed', shape, op: folded });
  }
  return assertDistinctNames(replacements.get(output) as Computed);
}

/** Writers store one constant for each name, which is wrong if a shared layer was folded with different norms. */
function assertDistinctNames(output: Computed): Computed {
  const seen = new Map<string, Float32Array>();
  for (const value of inOrder(output)) {
    if (value.kind !== 'constant') continue;
    if (!isDeepEqual(seen.get(value.name) ?? value.values, value.values)) {
      throw new UnsupportedOpError(`BatchNorm beside the shared weight ${value.name}`, 'Export without --fold.');
    }
    seen.set(value.name, value.values);
  }
  return output;
}

function foldedOp(op: GraphOp, soleUseOp: (value: GraphValue) => GraphOp | null): GraphOp | null {
  if (op.kind === 'batchNorm') {
    const before = soleUseOp(op.x);
    if (before?.kind === 'convolution') return { ...before, ...foldFollowingNorm(before.filter, before.bias, op) };
    if (before?.kind === 'linear') {
      const { filter, bias } = foldFollowingNorm(before.weight, before.bias, op);
      return { ...before, weight: filter, bias };
    }
  }
  if (op.kind === 'linear') {
    const before = soleUseOp(op.x);
    // The pattern is norm → linear, or norm → flatten → linear.
    // The flatten's operand is already folded, so `opOf` reads it directly. Any other consumer keeps the norm.
    const norm = before?.kind === 'flatten' ? opOf(before.x) : before;
    if (norm?.kind !== 'batchNorm') return null;
    const x: GraphValue =
      before?.kind === 'flatten' ? { kind: 'computed', shape: op.x.shape, op: { kind: 'flatten', x: norm.x } } : norm.x;
    return { kind: 'linear', x, ...foldPrecedingNorm(op, norm) };
  }
  return null;
}

function opOf(value: GraphValue): GraphOp | null {
  return value.kind === 'computed' ? value.op : null;
}

interface Affine {
  readonly scale: Float64Array;
  readonly shift: Float64Array;
}

function affineOf({ scale, offset, mean, variance, epsilon }: Op<'batchNorm'>): Affine {
  const factors = Float64Array.from(scale.values, (s, c) => s / Math.sqrt((variance.values[c] as number) + epsilon));
  return {
    scale: factors,
    shift: factors.map((f, c) => (offset.values[c] as number) - f * (mean.values[c] as number)),
  };
}

/** Folds a batch norm into the layer before it, whose output channels are the last axis of its weight. */
function foldFollowingNorm(
  weight: Constant,
  bias: Constant | null,
  norm: Op<'batchNorm'>,
): { readonly filter: Constant; readonly bias: Constant } {
  const { scale, shift } = affineOf(norm);
  const numOut = scale.length;
  return {
    filter: { ...weight, values: weight.values.map((w, i) => w * (scale[i % numOut] as number)) },
    bias: {
      kind: 'constant',
      name: bias?.name ?? biasName(weight),
      shape: [numOut],
      values: Float32Array.from(shift, (s, o) => (bias?.values[o] ?? 0) * (scale[o] as number) + s),
    },
  };
}

/** Folds a batch norm into the linear layer after it. Row f of the weight belongs to channel f mod C. */
function foldPrecedingNorm(
  { weight, bias }: Op<'linear'>,
  norm: Op<'batchNorm'>,
): { readonly weight: Constant; readonly bias: Constant } {
  const { scale, shift } = affineOf(norm);
  const numOut = weight.shape[1] as number;
  // With W of shape [in, out], (x · scale + shift) W + b = x (scale · W) + (shift W + b).
  const foldedBias = Float64Array.from({ length: numOut }, (_, o) => bias?.values[o] ?? 0);
  const values = weight.values.map((w, i) => {
    const channel = Math.floor(i / numOut) % scale.length;
    foldedBias[i % numOut] = (foldedBias[i % numOut] as number) + (shift[channel] as number) * w;
    return w * (scale[channel] as number);
  });
  const name = bias?.name ?? biasName(weight);
  return {
    weight: { ...weight, values },
    bias: { kind: 'constant', name, shape: [numOut], values: Float32Array.from(foldedBias) },
  };
}

function withOperands(op: GraphOp, replaced: (value: GraphValue) => GraphValue): GraphOp {
  if ('xs' in op) return { ...op, xs: op.xs.map(replaced) };
  return 'x' in op ? { ...op, x: replaced(op.x) } : { ...op, a: replaced(op.a), b: replaced(op.b) };
}

function biasName({ name }: Constant): string {
  return name.endsWith('.weight') ? name.replace(/weight$/, 'bias') : `${name}.bias`;
}
