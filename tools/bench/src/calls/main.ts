import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { initialBuffers, initialParameters } from '@circlet/backbone';
import { openResidentModel } from '@circlet/inference/serving';
import { parseRecipe } from '@circlet/recipe';
import { buildNetwork, writeSafetensors } from '@circlet/training';
import { loadModel } from 'circlet';
import sharp from 'sharp';
import { readFlags, runBench } from '../command-line.ts';
import { median, row } from '../report.ts';

const USAGE = `Times single calls of loadModel's embed on a JPEG, in turn with the same tiny network's forward pass in this process, and
follows the memory of this process, the model's and its decoders'. The difference covers decoding and all messages.

  npx nx run bench:calls

  --calls=N  Number of calls (default 10000)
  --side=N   Height and width of the JPEG (default 224)
  --help     Print this text`;

const INPUT_SIDE = 32;
const CALLS_PER_TURN = 50;
const NUM_ROWS = 5;
const RECIPE = `name: tiny
model: { backbone: iresnet, depth: 10, width: 0.125, inputShape: [${INPUT_SIDE}, ${INPUT_SIDE}, 3], embeddingDimension: 512 }
losses: [{ kind: pair-circle, gamma: 80, margin: 0.4 }]
data: { source: none, sampler: { P: 4, K: 2 } }
batch: { global: 8 }
optimizer: { kind: sgd, learningRate: 0.05 }
schedule: { kind: cosine }
epochs: 1`;

function parseOptions(args: readonly string[]): { readonly calls: number; readonly side: number } | null {
  const flags = readFlags(args, { texts: ['calls', 'side'], switches: [], usage: USAGE });
  if (flags === null) return null;
  const options = { calls: flags.count('calls', 10_000), side: flags.count('side', 224) };
  flags.mustBeRight();
  return options;
}

async function writeModel(folder: string): Promise<void> {
  writeFileSync(join(folder, 'recipe.yaml'), RECIPE);
  const network = buildNetwork(parseRecipe(RECIPE).model);
  const values = new Map([...initialParameters(network, 1), ...initialBuffers(network)]);
  const tensors = [...network.parameters, ...network.buffers].map(
    ({ name, shape }) => [name, { shape, values: values.get(name) as Float32Array }] as const,
  );
  await writeSafetensors(join(folder, 'model.safetensors'), new Map(tensors), { format: 'circlet' });
}

/** Returns the resident MB of this process, of the model's, and of its decoders together. */
function residentMegabytes(): number[] {
  const lines = execFileSync('ps', ['-A', '-ww', '-o', 'pid=,ppid=,rss=,args='], { encoding: 'utf8' }).split('\n');
  const processes = lines.map((line) => {
    const [pid, parent, kilobytes = NaN] = line.trim().split(/\s+/, 3).map(Number);
    return { pid, parent, megabytes: kilobytes / 1024, isModel: line.endsWith('model --ipc') };
  });
  const worker = processes.find(({ parent, isModel }) => parent === process.pid && isModel);
  const decoders = processes.filter(({ parent }) => parent === worker?.pid);
  const decodersMegabytes = decoders.reduce((sum, { megabytes }) => sum + megabytes, 0);
  return [process.memoryUsage.rss() / 2 ** 20, worker?.megabytes ?? NaN, decodersMegabytes];
}

async function timeTurn(call: () => Promise<unknown>, timesMs: number[]): Promise<void> {
  for (let n = 0; n < CALLS_PER_TURN; n++) {
    const startMs = performance.now();
    await call();
    timesMs.push(performance.now() - startMs);
  }
}

await runBench(parseOptions, USAGE, async ({ calls, side }) => {
  const folder = mkdtempSync(join(tmpdir(), 'circlet-calls-'));
  try {
    await writeModel(folder);
    const raw = { width: side, height: side, channels: 3 } as const;
    const pattern = Uint8Array.from({ length: side * side * 3 }, (_, at) => 128 + 100 * Math.sin(at / 50));
    const jpeg = await sharp(pattern, { raw }).jpeg().toBuffer();
    const pixels = new Uint8Array(INPUT_SIDE * INPUT_SIDE * 3);
    await using model = await loadModel(folder, { threads: 1 });
    await using bare = await openResidentModel({ model: folder, threads: 1, maxBatch: 1, decoders: 0 });
    const headings = ['call ms', 'bare ms', 'extra ms', 'host MB', 'model MB', 'decode MB'];
    console.log('calls'.padEnd(16) + headings.map((heading) => heading.padStart(10)).join(''));
    for (let part = 1, numDone = 0; part <= NUM_ROWS; part++) {
      const [callMs, bareMs]: [number[], number[]] = [[], []];
      do {
        await timeTurn(() => model.embed(jpeg), callMs);
        await timeTurn(() => bare.trainer.embed(pixels, 1, 1), bareMs);
        numDone += CALLS_PER_TURN;
      } while (numDone < (calls * part) / NUM_ROWS);
      const [call, alone] = [median(callMs), median(bareMs)];
      console.log(row(numDone, [call, alone, call - alone, ...residentMegabytes()]));
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
});
