import type { ImageSize } from '@circlet/data';
import type { ModelRecipe } from '@circlet/recipe';
import type { PretrainedSections } from '../pretrained/pretrained-model.ts';
import type { SplitChoice } from './choose-split.ts';

/** The data, pretrained model, hardware and flags from which `circlet train` chooses a recipe (training config). */
export interface Situation {
  readonly split: SplitChoice;
  /** The typical size of the images. */
  readonly imageSize: ImageSize;
  readonly pretrained: PretrainedSections;
  readonly numGpus: number;
  readonly numCores: number;
  /** Whether the run computes with native bf16 arithmetic. */
  readonly isBf16: boolean;
  /** The values that the user has set with flags, which the chosen recipe keeps. */
  readonly fixed: {
    readonly mode?: Mode | undefined;
    readonly workers?: number | undefined;
    readonly batchSize?: number | undefined;
    readonly epochs?: number | undefined;
    /** The step at which the run stops. A shorter schedule is lengthened to reach it. */
    readonly steps?: number | undefined;
    readonly inputShape?: ModelRecipe['inputShape'] | undefined;
  };
}

/** `probe` trains a linear layer and `fine-tune` the whole network. `quick` fine-tunes within a CPU time budget. */
export const MODES = ['probe', 'quick', 'fine-tune'] as const;
export type Mode = (typeof MODES)[number];
