import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installNullGpu, nullGpuEnvironment } from '@circlet/null-gpu';
import { readFlags, runBench } from '../command-line.ts';

const USAGE = `Measures the CPU time of a first training step on the null GPU, in bf16 at a batch of 64: with an empty cache of XLA's
kernels, and again in a second process.

  npx nx run bench:compile --net=vit

  --net=NAME      vit for DINOv2 ViT-S/14 with AdamW (default), or r100 for the recipe face-r100
  --help          this text`;

function parseOptions(args: readonly string[]): { readonly network: string } | null {
  const flags = readFlags(args, { texts: ['net'], switches: [], usage: USAGE });
  if (flags === null) return null;
  const network = flags.text('net') ?? 'vit';
  if (!['vit', 'r100'].includes(network)) flags.problems.push(`--net must be vit or r100, got ${network}`);
  flags.mustBeRight();
  return { network };
}

await runBench(parseOptions, USAGE, async ({ network }) => {
  const env = { ...process.env, ...nullGpuEnvironment(installNullGpu(), { timing: true }) };
  const cache = await mkdtemp(join(tmpdir(), 'circlet-bench-compile-'));
  try {
    for (const start of ['first', 'second']) {
      const args = [join(import.meta.dirname, 'child.js'), network, cache];
      const seconds = execFileSync(process.execPath, args, { env, encoding: 'utf8' }).trim();
      console.log(`${network}, ${start} start: ${seconds} CPU-seconds`);
    }
  } finally {
    await rm(cache, { recursive: true });
  }
});
