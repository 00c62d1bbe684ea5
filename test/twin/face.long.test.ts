import { expect, it } from 'vitest';
import { FULL_GPU } from './patches.ts';
import { describeTwin, expectAgreement, FACE, set, trainAndReplay } from './run-twin.ts';

describeTwin(() => {
  it('agrees with face-r100 on WebDataset shards, with Partial FC and the unequal micro-batches that auto-fit chooses', async () => {
    const flags = [...FACE, '--data=face-shards', '--batch-size=35', '--epochs=3'];
    // With this floor, about half of the initial class weights decay.
    const floor = { 'optimizer.headDecayFloor': 0.02 };
    const more = set({ 'model.depth': 18, 'head.sharded': true, 'head.sampleRate': 0.5, ...floor });
    const { steps, log } = await trainAndReplay('face', [...flags, ...more], FULL_GPU);
    const plan = log.findLast(({ event }) => event === 'memory plan chosen');
    expect(plan).toMatchObject({ microBatches: 4, activationCheckpointing: true });
    expectAgreement(steps, 3);
  });
});
