import type { Scalar, Tensor } from '@tensorflow/tfjs-core';

// These are the parts of tfjs-layers 4.22 that the conversion reads. They are declared here, so that this package does not depend on it.

/** A `LayerVariable`. */
export interface LayerWeight {
  /** For example `dense_Dense1/kernel`. */
  readonly originalName: string;
  readonly shape: readonly number[];
  readonly constraint?: unknown;
  read: () => Tensor;
}

/** A `SymbolicTensor`: the output of one call of a layer. */
export interface SymbolicValue {
  readonly shape: readonly (number | null)[];
  readonly sourceLayer: TfjsLayer;
  readonly inputs: readonly SymbolicValue[];
  readonly callArgs?: object;
  readonly outputTensorIndex?: number;
}

export interface TfjsLayer {
  readonly name: string;
  readonly weights: readonly LayerWeight[];
  getClassName(): string;
  getConfig(): Readonly<Record<string, unknown>>;
  call(inputs: Tensor | Tensor[], kwargs: object): Tensor | Tensor[];
  /** Returns the terms of its weight regularizers. */
  calculateLosses(): Scalar[];
  /** Convolutions and dense layers have one. */
  readonly activation?: { apply(x: Tensor): Tensor } | null;
}

/** A `LayersModel`, which may be a layer of another one. */
export interface TfjsModel extends TfjsLayer {
  readonly layers: readonly TfjsLayer[];
  readonly inputs: readonly SymbolicValue[];
  readonly outputs: readonly SymbolicValue[];
  readonly trainableWeights: readonly LayerWeight[];
}
