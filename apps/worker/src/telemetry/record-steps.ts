import { availableParallelism, cpus } from 'node:os';
import { join } from 'node:path';
import type { RunFolder } from '@circlet/checkpoint';
import { writeWhole } from '@circlet/common';
import { gradientMatrices, type StepProfile, stepRecorder } from '@circlet/prediction';
import type { Recipe } from '@circlet/recipe';
import type { StepResult } from '../loop/step-result.ts';

/** Collects step timings for profile.json, from which `circlet predict` estimates how training scales. */
export interface StepRecord {
  add(result: StepResult): void;
  /**
   * Writes profile.json on rank 0, unless the run was too short or had one worker and so no all-reduce.
   *
   * @param warn - Receives a failed write, which must not end a worker that holds the trained weights.
   */
  write(warn: (text: string) => void): Promise<void>;
}

export interface StepRecordOptions {
  readonly recipe: Recipe;
  readonly worldSize: number;
  readonly runFolder: RunFolder;
  /** The number of images that this worker trains on in a step. */
  readonly images: number;
  /** The shapes of the gradients that are all-reduced. */
  readonly gradientShapes?: readonly (readonly number[])[];
  readonly threads: number | undefined;
  readonly engine: string;
  readonly now: () => Date;
}

export function recordSteps(options: StepRecordOptions): StepRecord {
  const { recipe, worldSize, runFolder, images, gradientShapes, threads, engine, now } = options;
  const recorder = stepRecorder();
  return {
    add({ pending, seconds }) {
      recorder.add({
        dataSeconds: seconds['waiting for data'] ?? 0,
        gradientSeconds: seconds['gradients'] ?? 0,
        applySeconds: seconds['apply'] ?? 0,
        exchanges: pending.exchanges, // These are the sizes and timings of the step's collective ops.
      });
    },
    async write(warn) {
      const { backbone, depth, inputShape } = recipe.model;
      const [cpu] = cpus();
      const profile: StepProfile | null = recorder.profile({
        name: `${recipe.name}: ${backbone} ${depth}, ${inputShape.slice(0, 2).join('×')}, ${images} images, ${recipe.precision}`,
        images,
        // `wire` is the dtype in which gradients are sent. Buckets that are kept in bfloat16 also travel in it.
        wire: recipe.collective.bf16Buckets == null ? recipe.collective.wire : 'bf16',
        ...(gradientShapes === undefined ? {} : { matrices: gradientMatrices(gradientShapes) }),
        measured: {
          when: now().toISOString(),
          command: 'coordinator:launch',
          engine,
          machine: `${availableParallelism()} × ${cpu?.model ?? process.arch}`,
          workers: worldSize,
          threads: threads ?? null,
        },
      });
      if (profile === null) return;
      const path = join(runFolder.path, 'profile.json');
      const text = `${JSON.stringify(profile, null, 1)}\n`;
      await runFolder
        .saveFile('profile.json', (file) => writeWhole(file, text))
        .catch(({ message }: Error) => warn(`cannot write ${path}: ${message}. circlet predict cannot use this run.`));
    },
  };
}
