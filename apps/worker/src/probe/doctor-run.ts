import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Group } from '@circlet/collective';
import type { Recipe } from '@circlet/recipe';
import type { Trainer } from '@circlet/training';
import { stepSketcher } from './sketch-step.ts';

/** In a run that `circlet doctor --recipe` has started, this makes the trainer write a sketch of its first step for the doctor. */
export function withSketchForDoctor(trainer: Trainer, recipe: Recipe, group: Group, signal: AbortSignal): Trainer {
  const folder = process.env['CIRCLET_DOCTOR_RUN'];
  if (folder === undefined) return trainer;
  const sketcher = stepSketcher(trainer, recipe, /* measuresSensitivity */ true);
  const methods: Pick<Trainer, 'gradients' | 'apply'> = {
    gradients: (...args) => (trainer.step === 0 ? sketcher : trainer).gradients(...args),
    async apply(pending) {
      if (trainer.step > 0) return await trainer.apply(pending);
      await writeFile(join(folder, `sketch-${group.rank}.json`), JSON.stringify(await sketcher.apply(pending)));
      // The doctor may end the run as soon as rank 0 reports the step.
      await group.barrier({ name: 'sketched', signal });
    },
  };
  // A copy would freeze the trainer's getters.
  return Object.assign(Object.create(trainer) as Trainer, methods);
}
