// Runs a model's network on one image with one thread, and prints the milliseconds after each run. Arguments: MODEL RUNS.
import { writeSync } from 'node:fs';
import { openResidentModel } from '@circlet/inference/serving';

const [folder = '', numRuns] = process.argv.slice(2);
await using model = await openResidentModel({ model: folder, threads: 1, maxBatch: 1, decoders: 0 });
const pixels = new Uint8Array(model.info.inputShape.reduce((a, b) => a * b)).map((_, at) => at % 251);
for (let run = 0; run < Number(numRuns); run++) {
  const startMs = performance.now();
  await model.trainer.embed(pixels, 1, 1);
  writeSync(1, `run ${performance.now() - startMs}\n`);
}
