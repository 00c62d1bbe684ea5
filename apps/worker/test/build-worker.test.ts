import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatRecipe, parseRecipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { naming } from '@circlet/testing/matchers';
import { testRuntime } from '@circlet/testing/runtime';
import { expect, it, vi } from 'vitest';
import { buildWorker } from '../src/build-worker.ts';
import { CpuMemory } from '../src/cpu-memory.ts';
import { ShareTooLarge, ShareUnsupported } from '../src/errors.ts';
import * as peakFlops from '../src/telemetry/peak-flops.ts';

// No trainer is built, so the head may be large.
const RECIPE = parseRecipe(`
name: wide
model: { backbone: iresnet, inputShape: [16, 16, 1], embeddingDimension: 65536 }
losses: [{ kind: softmax }]
data: { unseenEvery: 0 }
batch: { global: 96 }
optimizer: { kind: sgd, learningRate: 0.05 }
precision: fp32
epochs: 1
`);

it("shards a large head, and checks a CPU worker's larger share against its part of the host", async () => {
  await using folder = await temporaryFolder();
  for (let at = 0; at < 256; at++) {
    mkdirSync(join(folder.path, `c${at}`));
    writeFileSync(join(folder.path, `c${at}`, '1.pgm'), 'P5\n1 1\n255\nA');
  }
  testRuntime();
  using _flops = vi.spyOn(peakFlops, 'measurePeakFlops').mockResolvedValue(1);
  using enter = vi.spyOn(CpuMemory.prototype, 'enter');
  const welcome = {
    rank: 1,
    worldSize: 3,
    numShards: 3,
    isHeadOpen: true,
    runDirectory: folder.path,
    recipe: formatRecipe(RECIPE),
  };
  await using worker = await buildWorker(
    { threads: 1, data: folder.path, metrics: { host: '127.0.0.1', port: 0, token: null, tls: null } },
    welcome as never,
    { setPhase: vi.fn(), setProgress: vi.fn() } as never,
  );
  expect([worker.recipe.head.sharded, worker.notes]).toEqual([true, [naming('The head is sharded')]]);

  worker.setShares({ globalBatch: 96, plannedWorkers: 3, tooLarge: 0 });
  const check = (numWorkers: number, estimateBytes: () => number) => () =>
    worker.checkShare({ estimateBytes } as never, { rank: 0, members: Array(numWorkers).fill({ host: 'a' }) });
  expect(check(3, () => Infinity)).not.toThrow();
  expect(enter).toHaveBeenCalledWith(expect.objectContaining({ rank: 0 }), 3);
  expect(check(4, () => Infinity)).not.toThrow();
  expect(check(2, () => Infinity)).toThrow(ShareTooLarge);
  expect(check(2, () => expect.fail('the trace fails'))).toThrow(ShareUnsupported);
});
