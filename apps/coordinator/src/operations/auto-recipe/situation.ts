import type { ImageSize } from '@circlet/data';
import type { DataRecipe, ModelRecipe } from '@circlet/recipe';
import type { TaskResult } from '@circlet/worker/tasks';
import type { PretrainedSections } from '../pretrained/pretrained-model.ts';
import type { SplitChoice } from './choose-split.ts';
import type { GraphTraits } from './graph-traits.ts';

/** The result of a short benchmark of the pretrained model on this machine. */
type Trial = TaskResult<'trial'>;

/** The data, pretrained model, hardware and flags from which `circlet train` chooses a recipe. */
export interface Situation {
  readonly split: SplitChoice;
  /** The typical size of the images. */
  readonly imageSize: ImageSize;
  readonly pretrained: PretrainedSections;
  /** The block structure of a network from an ONNX file. Other backbones have none. */
  readonly graph?: GraphTraits | undefined;
  readonly numGpus: number;
  /** The number of workers that the nodes of a multi-node job have room for. */
  readonly numDevices?: number | undefined;
  /** The time that is left of the budget, which is infinite on a GPU unless the user sets one. */
  readonly budgetSeconds: number;
  /** The speeds that the trial measured for an input size. `decodeSeconds` is the time that one image takes to load. */
  readonly speed: Omit<Trial, 'framings'> & {
    readonly inputShape: ModelRecipe['inputShape'];
    readonly decodeSeconds: number;
    /** Whether no trial has run, so that these are the speeds of a typical CPU. */
    readonly isAssumed?: boolean;
  };
  /** The trial's mAP@R with whole images and with centre crops, or null if it did not compare them. */
  readonly framings: Trial['framings'];
  /** The model to distil, and the time that it takes to load and embed one image. */
  readonly teacher?: { readonly model: string; readonly seconds: number } | undefined;
  /** The values that the user has set with flags, which the chosen recipe keeps. */
  readonly fixed: {
    readonly mode?: Mode | undefined;
    readonly workers?: number | undefined;
    readonly batchSize?: number | undefined;
    readonly epochs?: number | undefined;
    /** The step at which the run stops. A shorter schedule is lengthened to reach it. */
    readonly steps?: number | undefined;
    /** The number of steps between validations. With 0, the run validates only at the end. */
    readonly validateEvery?: number | undefined;
    readonly inputShape?: ModelRecipe['inputShape'] | undefined;
    readonly framing?: Partial<Pick<DataRecipe['resize'], 'fit' | 'cropFraction'>> | undefined;
    /** Whether the images are aligned faces, which are neither framed nor cropped. */
    readonly faces?: boolean | undefined;
    readonly whitening?: boolean | undefined;
    /** Whether the run learns from its teacher alone. */
    readonly unlabeled?: boolean | undefined;
    /** Whether the ViT's pooling is given, as by a model that was trained with it. */
    readonly pooling?: boolean | undefined;
    /** Whether a setting, such as augmentation, may rule out the cache of the frozen layers. */
    readonly uncached?: boolean | undefined;
  };
}

/** `probe` trains a linear layer and `fine-tune` the whole network. `quick` fine-tunes in few steps. */
export const MODES = ['probe', 'quick', 'fine-tune'] as const;
export type Mode = (typeof MODES)[number];
