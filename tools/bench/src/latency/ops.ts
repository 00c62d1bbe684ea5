import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { median, row } from '../report.ts';

const NETWORK = fileURLToPath(new URL('network.js', import.meta.url));
const PEER = fileURLToPath(new URL('../../peers/onnx_ops.py', import.meta.url));
const NUM_RUNS = '21';

/** Median milliseconds. `dense` has the matrix products and the convolutions without groups. */
type Times = Record<'dense' | 'depthwise' | 'all', number>;

/** Prints a network's time by kind of op, from oneDNN's log and ONNX Runtime's profiler. The whole is timed without them. */
export function timeOps(folder: string, file: string, python: string): void {
  const logOf = (verbose: string): string =>
    execFileSync(process.execPath, [NETWORK, folder, NUM_RUNS], {
      encoding: 'utf8',
      env: { ...process.env, ONEDNN_VERBOSE: verbose },
      maxBuffer: 2 ** 28,
    });
  const numbersIn = (text: string, pattern: RegExp): number[] =>
    Array.from(text.matchAll(pattern), ([, ms]) => Number(ms));
  const runs = logOf('1')
    .split(/^run .*$/m)
    .slice(1, -1);
  const kernelMs = (pattern: RegExp): number =>
    median(runs.map((run) => numbersIn(run, pattern).reduce((a, b) => a + b, 0)));
  // A line ends with the problem's size, which begins with the number of groups if there are any, and the time.
  const ours: Times = {
    dense: kernelMs(/,exec,cpu,(?:convolution|matmul|inner_product),.*,[^g,][^,\n]*,([^,\n]+)$/gm),
    depthwise: kernelMs(/,exec,cpu,convolution,.*,g[^,\n]*,([^,\n]+)$/gm),
    all: median(numbersIn(logOf('0'), /^run (.*)$/gm)),
  };
  const theirs = JSON.parse(execFileSync(python, [PEER, file, NUM_RUNS], { encoding: 'utf8' })) as Times;
  const headings = ['dense', 'depthwise', 'the rest', 'all'];
  console.log(`${'network ms'.padEnd(16)}${headings.map((text) => text.padStart(10)).join('')}`);
  for (const [name, { dense, depthwise, all }] of Object.entries({ Circlet: ours, 'ONNX Runtime': theirs })) {
    console.log(row(name, [dense, depthwise, all - dense - depthwise, all]));
  }
}
