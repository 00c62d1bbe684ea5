import { defaultReducer, type Reducer, scalarReducer } from '@circlet/collective';
import { runBench } from '../command-line.ts';
import { median, row } from '../report.ts';
import { timeCpu } from './cpu-time.ts';
import { parseOptions, USAGE } from './options.ts';
import { timeAllReduce } from './table.ts';

/** A frame of 2 MiB holds this many bfloat16 values. */
const KERNEL_ELEMENTS = 1_048_576;

const KERNEL_CHUNKS = 16;

const KERNEL_REPEATS = 11;

const runKernels = (json: boolean): void => {
  const rates = timeKernels();
  console.log('GB/s of float32');
  for (const [reducer, kernelRates] of Object.entries(rates)) {
    for (const [kernel, rate] of Object.entries(kernelRates)) console.log(`${row(reducer, [rate])}  ${kernel}`);
  }
  if (json) console.log(JSON.stringify(rates));
};

await runBench(parseOptions, USAGE, async (options) => {
  if (options.kernels) return runKernels(options.json);
  if (options.cpu) {
    const rows = await timeCpu(options);
    if (options.json) console.log(JSON.stringify({ rows }));
    return;
  }
  const report = await timeAllReduce(options);
  if (report.geomean !== null) {
    console.log(`${report.geomean.toFixed(3)} times Gloo's speed (geometric mean over the table; above 1 is faster)`);
  }
  if (options.json) console.log(JSON.stringify(report));
});

/**
 * Returns the median speed of each kernel of the default and the plain JavaScript reducer, in gigabytes (10⁹ bytes) of
 * float32 per second. The kernels cycle through 16 chunks, so that none is in a cache.
 */
function timeKernels(): Record<string, Record<string, number>> {
  const chunks = Array.from({ length: KERNEL_CHUNKS }, (_, chunk) => ({
    values: Float32Array.from({ length: KERNEL_ELEMENTS }, (_, index) => Math.sin(index + chunk)),
    others: new Float32Array(KERNEL_ELEMENTS).fill(2 ** -30),
    packed: new Uint16Array(KERNEL_ELEMENTS),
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
        const seconds = Array.from({ length: KERNEL_REPEATS }, () => {
          const beginMs = performance.now();
          chunks.forEach(kernel);
          return (performance.now() - beginMs) / 1000;
        });
        return [name, (4 * KERNEL_ELEMENTS * KERNEL_CHUNKS) / median(seconds) / 1e9];
      });
      return [reducer.name, Object.fromEntries(rates)];
    }),
  );
}
