import type * as Library from '@circlet/loss';
import type { Definition } from '@circlet/plugins';
import type * as Tf from '@tensorflow/tfjs-core';
import type * as z from 'zod';

/** The inputs of a pair-level loss. They cover the global batch of B samples, whatever the number of workers. */
export interface PairLossInputs {
  /** The class index of each sample: int32 [B]. */
  readonly labels: Tf.Tensor1D;
  /** The embeddings [B, D], not normalised. */
  readonly embeddings: Tf.Tensor2D;
  /** The cosine similarity of each pair of samples, [B, B]. */
  readonly cosines: Tf.Tensor2D;
  /** A mask [B, B] that is 1 where two different samples have the same label, and else 0. */
  readonly positives: Tf.Tensor2D;
  /** A mask [B, B] that is 1 where the labels differ, and else 0. */
  readonly negatives: Tf.Tensor2D;
}

/** The trainer passes `@circlet/loss` and tfjs to a loss's `build`, so that validating a recipe loads neither. */
interface BuildContext<Options> {
  readonly options: Options;
  readonly library: typeof Library;
  readonly tf: typeof Tf;
}

/** A loss's `check` gets these facts about the recipe that lists the loss. */
export interface CheckContext {
  /** The batch sampler: its name, or for a P×K sampler the number K of images per class. */
  readonly sampler: string | { readonly K: number };
  /** The entry's path for messages, such as `losses[0]`. */
  readonly path: string;
  /** The embedding dimension that the loss sees. It is that of one part if the recipe splits the embedding. */
  readonly dimension: number;
}

/** A built-in loss. It has the fields of a plugin's `defineLoss`, and a few that document it and check its recipe. */
export interface BuiltInLoss<Name extends string = string, Options = object> extends Definition {
  readonly name: Name;
  readonly description: string;
  /** A pair-level loss compares the samples of the global batch with each other, and a class-level loss with class weights. */
  readonly level: 'pair' | 'class';
  /** The schema of each key that a recipe may set beside `kind`. */
  readonly options: { readonly [Key in keyof Options]: z.ZodType<Options[Key]> };
  /** Says why the loss needs the class weights sharded over the workers, if it does. The text follows its name. */
  readonly needsShardedHead?: string;
  /** Returns a message for each conflict with the rest of the recipe. */
  check?(options: Options, context: CheckContext): string[];
  /** Returns a loss of `@circlet/loss`. A pair-level loss may return a plain formula instead, as a plugin does. */
  build(
    context: BuildContext<Options>,
  ): Library.PairLevelLoss | Library.ShardableLoss | ((inputs: PairLossInputs) => Tf.Tensor);
}

export const registeredLosses: BuiltInLoss[] = [];

/** Registers a built-in loss, like timm's `register_model`. Its file needs a line in list.ts. */
export function registerLoss<Name extends string, Options>(
  // `NoInfer` takes `Name` and `Options` from the caller's declared result type, and checks `spec` against them.
  spec: NoInfer<Omit<BuiltInLoss<Name, Options>, 'defines'>>,
): BuiltInLoss<Name, Options> {
  const loss = { ...spec, defines: 'loss' as const };
  registeredLosses.push(loss as BuiltInLoss);
  return loss;
}
