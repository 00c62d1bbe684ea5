import { expect, it } from 'vitest';
import { createSampler, resumeSampler, type SamplerPlan, samplerState } from '../../src/index.ts';
import { imagelessDataset } from '../support/images.ts';

const dataset = imagelessDataset([4, 4, 4, 4, 4, 4, 4, 4]);
const weights = [
  { numClasses: 6, weight: 1 },
  { numClasses: 2, weight: 3 },
];
const shared = { seed: 1, shardSize: 4, weights };

it.each<SamplerPlan>([
  { ...shared, kind: 'shuffled', globalBatch: 4 },
  { ...shared, kind: 'class-balanced', globalBatch: 4 },
  { ...shared, kind: 'pk', classesPerBatch: 2, imagesPerClass: 2 },
  { ...shared, kind: 'pk', classesPerBatch: 2, imagesPerClass: 2, everyImage: true },
])('an epoch of $kind visits each image as often as its weight says, also after a resume', (plan) => {
  const state = samplerState(dataset, createSampler(dataset, plan), 0);
  const { sampler } = resumeSampler(dataset, JSON.parse(JSON.stringify(state)) as typeof state);
  const drawn = Array.from({ length: sampler.stepsPerEpoch }, (_, step) => [...sampler.shard(1, step, 0)]).flat();
  const counts = dataset.items.map((_, item) => drawn.filter((each) => each === item).length);
  expect(counts).toEqual(dataset.items.map(({ classIndex }) => (classIndex < 6 ? 1 : 3)));
});
