import { type Group, memoryGroups } from '@circlet/collective';
import { startRuntime, tensorflowEngine } from '@circlet/tensorflow';
import { createTrainer, deferredCommitFlags } from '@circlet/training';
import { expect, it } from 'vitest';
import { copies, countEvents, type LogEvent } from '../src/index.ts';
import { isConvolution, logged } from './support/this-process.ts';
import { overriding, smallRecipe } from './support/trainers.ts';

const BATCH_SIZE = 8;
const IMAGES_BYTES = BATCH_SIZE * 16 * 16 * 3;

it.each([true, false])('overlaps the copies of a step with its passes (XLA: %s)', async (xla) => {
  const bucketBytes: number[] = [];
  // The peer is left out, so that the log holds one rank.
  const group = overriding(memoryGroups(2, { generation: 1 })[0]!, {
    allReduce(buffers, { name }) {
      if (name.startsWith('bucket')) bucketBytes.push([buffers].flat()[0]!.byteLength);
      return Promise.resolve();
    },
    allGather: ((local: Int32Array) =>
      Promise.resolve(
        new (local.constructor as never as Int32ArrayConstructor)(2 * local.length),
      )) as Group['allGather'],
    reduceScatter: (all, counts) => Promise.resolve(all.slice(0, counts[0])),
  });
  // With one inter-op thread, TensorFlow would launch the whole backward pass before it packs most buckets.
  const engine = tensorflowEngine(startRuntime({ intraOpThreads: 1, interOpThreads: 1 }));
  const recipe = smallRecipe({
    xla,
    'head.sharded': true,
    'model.width': 0.25,
    'collective.bf16Buckets': { megabytes: 0.05 },
  });
  const sizes = { numClasses: 1_200, numMicroBatches: 2, totalSteps: 100, stepsPerEpoch: 10 };
  await using trainer = createTrainer({ engine, group, recipe, ...sizes });
  const labels = new Int32Array(BATCH_SIZE);
  const microBatches = [{ images: new Uint8Array(IMAGES_BYTES), labels, items: labels }];
  const step = async (upcoming?: Promise<typeof microBatches>): Promise<void> => {
    bucketBytes.length = 0;
    const flags = deferredCommitFlags(2, trainer, () => ({ stop: false, regroup: false, save: false }));
    trainer.discard(await trainer.gradients(microBatches, undefined, flags, upcoming));
  };
  const imageUploads = (events: readonly LogEvent[]) =>
    copies(events, 'hostToDevice').filter(({ bytes }) => bytes === IMAGES_BYTES);
  expect(imageUploads((await logged(() => step(Promise.resolve(microBatches)))).events)).toHaveLength(2);

  const { events } = await logged(step);
  expect(imageUploads(events)).toEqual([]);
  const beforeForward = countEvents(events.slice(0, events.findIndex(isConvolution)));
  expect(beforeForward).toMatchObject({ deviceToHost: { count: 0 }, syncs: 0 });

  const left = copies(events, 'deviceToHost').filter(({ bytes, pageable }) => !pageable && bucketBytes.includes(bytes));
  // With XLA, each bucket leaves as soon as it is complete, even if that is before the one that is sent first.
  const inOrder = (sizes: number[]): number[] => (xla ? sizes.toSorted() : sizes);
  expect(inOrder(left.map(({ bytes }) => bytes))).toEqual(inOrder(bucketBytes));
  expect(left.length).toBeGreaterThan(4);
  const late = left.filter((copy) => events.indexOf(copy) > events.findLastIndex(isConvolution));
  expect(late.length).toBeLessThanOrEqual(xla ? 2 : 1);
});
