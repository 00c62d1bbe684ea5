import { numElements } from '../dtypes.ts';

type Shape = readonly number[];

/** Counts the FLOPs of a convolution or matrix product from its shapes. A multiply-add is 2; other ops count 0. */
export function productFlops(op: string, inputs: readonly Shape[], output: Shape): number {
  const [first = [], second = [], third = []] = inputs;
  switch (op) {
    case 'Conv2D': // image BHWI, filter HWIO → BHWO
      return 2 * numElements(output) * perOutputChannel(second);
    case 'Conv2DBackpropInput': // sizes, filter HWIO, gradient BHWO → BHWI
      return 2 * numElements(third) * perOutputChannel(second);
    case 'Conv2DBackpropFilter': // image BHWI, sizes, gradient BHWO → HWIO
      return 2 * numElements(third) * perOutputChannel(output);
    case 'MatMul':
    case 'BatchMatMul':
    case 'BatchMatMulV2': {
      // […, M, K] or its transpose, times K × N → […, M, N]
      const rows = numElements(output) / (output.at(-1) ?? 1);
      return rows === 0 ? 0 : 2 * numElements(output) * (numElements(first) / rows);
    }
    default:
      return 0;
  }
}

/** Returns the number of weights that contribute to one output value, for a filter in HWIO layout. */
function perOutputChannel(filter: Shape): number {
  return numElements(filter) / (filter[3] ?? 1);
}
