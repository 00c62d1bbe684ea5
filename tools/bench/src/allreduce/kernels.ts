import { defaultReducer, type Reducer, scalarReducer } from '@circlet/collective';
import { median } from '../report.ts';

/** A frame of 2 MiB holds this many bfloat16 values. */
const ELEMENTS = 1_048_576;
const CHUNKS = 16;
const REPEATS = 11;

/**
 * Returns the median speed of each kernel of the default and the plain JavaScript reducer, in gigabytes (10⁹ bytes) of
 * float32 per second. The kernels cycle through 16 chunks, so that none is in a cache.
 */
export function timeKernels(): Record<string, Record<string, number>> {
  const chunks = Array.from({ length: CHUNKS }, (_, chunk) => ({
    values: Float32Array.from({ length: ELEMENTS }, (_, index) => Math.sin(index + chunk)),
    others: new Float32Array(ELEMENTS).fill(2 ** -30),
    packed: new Uint16Array(ELEMENTS),
  }));
  const kernelsOf = (reducer: Reducer): Record<string, (chunk: (typeof chunks)[number]) => void> => ({
    add: ({ values, others }) => reducer.add(values, others),
    pack: ({ values, packed }) => reducer.pack(packed, values),
    'unpack-and-add': ({ values, packed }) => reducer.addPacked(values, packed),
    unpack: ({ values, packed }) => reducer.unpack(values, packed),
  });
  return Object.fromEntries(
    [scalarReducer, defaultReducer()].map((reducer) => {
      const rates = Object.entries(kernelsOf(reducer)).map(([name, kernel]) => {
        const seconds = Array.from({ length: REPEATS }, () => {
          const beginMs = performance.now();
          chunks.forEach(kernel);
          return (performance.now() - beginMs) / 1000;
        });
        return [name, (4 * ELEMENTS * CHUNKS) / median(seconds) / 1e9];
      });
      return [reducer.name, Object.fromEntries(rates)];
    }),
  );
}
