import { percent } from '@circlet/common/internal/rounded';
import type { Engine, Program } from '@circlet/tensorflow';
import type { ProductRates } from './product-rates.ts';

/** A step's FLOP/s compared with the best that the same cores reach. */
export interface Limit {
  /** The floating-point operations of a step's traced convolutions and matrix products, forward and backward. */
  readonly flopsPerStep: number;
  readonly flopsPerSecond: number;
  readonly gemmFlopsPerSecond: number;
  readonly convolutionFlopsPerSecond: number;
  /** The shape of the fastest convolution. */
  readonly convolutionShape: string;
  readonly shareOfGemm: number;
  readonly shareOfConvolution: number;
}

export function limitOf(flopsPerStep: number, secondsPerStep: number, rates: ProductRates): Limit {
  const flopsPerSecond = flopsPerStep / secondsPerStep;
  return {
    flopsPerStep,
    flopsPerSecond,
    gemmFlopsPerSecond: rates.gemm,
    convolutionFlopsPerSecond: rates.convolution,
    convolutionShape: rates.convolutionShape,
    shareOfGemm: flopsPerSecond / rates.gemm,
    shareOfConvolution: flopsPerSecond / rates.convolution,
  };
}

/** Formats the comparison as text. */
export function describeLimit(limit: Limit): string {
  const giga = (value: number): string => (value / 1e9).toFixed(0);
  return (
    `${giga(limit.flopsPerStep)} GFLOP a step, ${giga(limit.flopsPerSecond)} GFLOP/s: ` +
    `${percent(limit.shareOfGemm)} of the best matrix product (${giga(limit.gemmFlopsPerSecond)}), ` +
    `${percent(limit.shareOfConvolution)} of the best convolution (${giga(limit.convolutionFlopsPerSecond)}, ${limit.convolutionShape})`
  );
}

/** Wraps an engine to count the FLOPs of the compiled graphs whose names start with `prefix`. */
export function countingEngine(engine: Engine, prefix: string): { readonly engine: Engine; flops(): number } {
  let flops = 0;
  const compile: Engine['compile'] = (definition): Program => {
    const program = engine.compile(definition);
    if (program.name.startsWith(prefix)) flops += program.flops ?? NaN;
    return program;
  };
  return { engine: { ...engine, compile }, flops: () => flops };
}
