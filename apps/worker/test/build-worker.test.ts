import { constants } from 'node:buffer';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { applyOverrides, formatRecipe, parseRecipe, type Recipe } from '@circlet/recipe';
import { temporaryFolder } from '@circlet/testing/folders';
import { naming } from '@circlet/testing/matchers';
import { testRuntime } from '@circlet/testing/runtime';
import type { Trainer } from '@circlet/training';
import { expect, it, onTestFinished, vi } from 'vitest';
import { buildWorker } from '../src/build-worker.ts';
import * as cpuMemory from '../src/cpu-memory.ts';
import { ShareTooLarge, ShareUnsupported } from '../src/errors.ts';
import * as peakFlops from '../src/telemetry/peak-flops.ts';

// No trainer is built for this recipe, so the head may be large.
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

async function build(recipe: Recipe, numClasses: number) {
  const folder = await temporaryFolder();
  onTestFinished(() => folder[Symbol.asyncDispose]());
  for (let at = 0; at < numClasses; at++) {
    mkdirSync(join(folder.path, `c${at}`));
    writeFileSync(join(folder.path, `c${at}`, '1.pgm'), 'P5\n1 1\n255\nA');
  }
  testRuntime();
  using _flops = vi.spyOn(peakFlops, 'measurePeakFlops').mockResolvedValue(1);
  const welcome = {
    rank: 1,
    worldSize: 3,
    numMicroBatches: 3,
    isHeadOpen: true,
    runDirectory: folder.path,
    recipe: formatRecipe(recipe),
  };
  return await buildWorker(
    { threads: 1, data: folder.path, metrics: { host: '127.0.0.1', port: 0, token: null, tls: null } },
    welcome as never,
    { setPhase: vi.fn(), setProgress: vi.fn() } as never,
  );
}

it('draws no weights for a sharded head, and builds the trainer of a new shard with the rows that it is given', async () => {
  const model = { 'model.depth': 10, 'model.width': 0.0625, 'model.embeddingDimension': 4 };
  await using worker = await build(applyOverrides(RECIPE, { ...model, 'head.sharded': true, 'batch.global': 6 }), 6);
  const rowsOf = async (trainer: Trainer) => [...(await trainer.snapshot()).tensors.get('head.weight')!.values];
  const first = await worker.trainerAt({ rank: 1, size: 3 });
  expect((await first.snapshot('replicated')).tensors.get('conv1.weight')!.values.some(Boolean)).toBe(false);
  const [place, values] = [{ rank: 0, size: 2 }, Array.from({ length: 12 }, (_, at) => at)];
  using shard = first.head!.allocate(place);
  shard.buffers.get('head.weight')!.write(0, Float32Array.from(values));
  expect(await rowsOf(await worker.trainerAt(place, /* skipInit */ true, shard.buffers))).toEqual(values);
});

it('asks for as many shards as its memory can take, and tells whether a step may not fit', async () => {
  const model = { 'model.depth': 10, 'model.width': 0.0625, 'model.embeddingDimension': 4 };
  await using worker = await build(applyOverrides(RECIPE, { ...model, 'head.sharded': true, 'batch.global': 6 }), 6);
  const trainer = await worker.trainerAt({ rank: 1, size: 3 });
  // The memory of a checkpoint's copy, a third of the head, is freed for the new rows.
  const sixthBytes = 4 * 4 * trainer.head!.names.length;
  using room = vi.spyOn(cpuMemory, 'roomInHost');
  const fewestWith = (numSixths: number) => {
    room.mockReturnValue(numSixths * sixthBytes);
    return worker.fewestShards();
  };
  expect([0, 1, 3, 4].map(fewestWith)).toEqual([3, 2, 2, 1]);
  // With any memory, a tensor holds only two such classes.
  using _wide = vi.spyOn(trainer.head!, 'dimension', 'get').mockReturnValue(constants.MAX_LENGTH / 2.5);
  expect(fewestWith(Infinity)).toBe(3);
  const estimate = vi.spyOn(trainer, 'estimateBytes').mockReturnValue(0);
  using fits = vi.spyOn(cpuMemory.CpuMemory.prototype, 'fits').mockImplementation((bytes) => bytes < 1_000);
  expect(worker.mayLackMemory()).toBe(false);
  estimate.mockReturnValue(1_000);
  expect([worker.mayLackMemory(), fits.mock.lastCall]).toEqual([true, [1_000]]);
});

it("shards a large head, and checks a CPU worker's larger share against its part of the host", async () => {
  using enter = vi.spyOn(cpuMemory.CpuMemory.prototype, 'enter');
  await using worker = await build(RECIPE, 256);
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
