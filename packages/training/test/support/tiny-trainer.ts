import { tensorflowEngine } from '@circlet/tensorflow';
import { batchOf } from '@circlet/testing/images';
import { createTrainer, type TrainerOptions, type TrainerState } from '../../src/index.ts';
import { testRuntime } from './cluster.ts';
import { tinyNetwork } from './tiny-network.ts';
import { tinyRecipe } from './tiny-recipe.ts';

export const batch = batchOf({ size: 16, numClasses: 4 });

export function trainerOf(recipe = tinyRecipe(), options: Partial<TrainerOptions> = {}) {
  return createTrainer({
    engine: tensorflowEngine(testRuntime()),
    group: null,
    recipe,
    network: tinyNetwork(),
    numClasses: 4,
    numMicroBatches: 1,
    totalSteps: 100,
    stepsPerEpoch: 10,
    ...options,
  });
}

export const valuesOf = ({ tensors }: TrainerState, name: string): Float32Array =>
  tensors.get(name)?.values ?? new Float32Array();
