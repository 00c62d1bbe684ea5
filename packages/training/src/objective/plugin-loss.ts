import { callTraced, isModuleLike, moduleScope, networkTable, type nn } from '@circlet/backbone';
import { messageOf } from '@circlet/common';
import {
  type ClassHead,
  classHead,
  classLogits,
  type LossResult,
  normFaceLoss,
  type PairLevelLoss,
  type ShardableLoss,
  unifiedLoss,
} from '@circlet/loss';
import { stopGradient } from '@circlet/ops';
import { callPlugin, describeValue, optionsFor, pluginFailure, seedMathRandom } from '@circlet/plugins';
import type { PluginLossRecipe } from '@circlet/recipe';
import * as tf from '@tensorflow/tfjs-core';
import { TrainingPlanError } from '../errors.ts';
import type { ClassLossInputs, LossContext, LossDefinition, PairLossInputs } from './define-loss.ts';
import { collectVariables, type LossState, lossTensor } from './loss-state.ts';

// A plugin is a user's file. Its `build` returns a loss in one of three forms:
// - A plain function, such as `({ cosines, positives }) => tensor`.
// - An `nn.module`, whose forward pass is used as such a function.
// - A complete loss of @circlet/loss, which has a `kind`, takes positional arguments and returns a `LossResult`.
//
// A `LossResult` includes statistics for the dashboard. A plain function borrows those from a built-in loss without a
// margin. Nothing uses that loss's value, so TensorFlow prunes it from the graph.

type LossEntry = Pick<PluginLossRecipe, 'level' | 'options'> & { readonly kind: string };

/** A loss gets these facts about the run. `path` begins the names of its parameters and buffers. */
export interface LossSetting extends Omit<LossContext<unknown>, 'options'> {
  readonly path: string;
  readonly seed: number;
  /** K of a batch whose classes are spread. A plugin's loss gets each class's images side by side all the same. */
  readonly spreadImagesPerClass?: number | undefined;
}

/** A plain function, or a complete loss, which alone has these properties. */
type Formula = ((...inputs: unknown[]) => unknown) &
  Partial<Pick<ShardableLoss, 'logits' | 'weightsPerClass'>> & { readonly kind?: string };

interface BuiltLoss extends LossState {
  readonly definition: LossDefinition;
  readonly formula: Formula;
}

export interface PluginLoss {
  readonly loss: PairLevelLoss | ShardableLoss;
  /** A class-level loss is computed by this function, which also hands it the embeddings and the class weights. */
  readonly head?: ClassHead;
  /** The loss's own parameters and buffers. */
  readonly specs: LossState['specs'];
}

/** Adapts a plugin's loss to the interface of the built-in ones. It calls `findDefinition` lazily. */
export function pluginLoss(recipe: LossEntry, findDefinition: () => LossDefinition, setting: LossSetting): PluginLoss {
  const { kind: name, level = 'pair' } = recipe;
  const getBuilt = (): BuiltLoss => buildOnce(findDefinition(), recipe, setting);
  // A trainer that only embeds has one placeholder class. It never traces the loss, and does not need its plugin.
  const specs = setting.numClasses > 1 ? getBuilt().specs : [];
  if (level === 'pair') return { loss: pairLevelLoss(name, getBuilt, setting.spreadImagesPerClass), specs };

  // `classHead` passes a loss only the cosines. A plugin also gets their operands, so each call binds those first.
  const head: ClassHead = (embeddings: tf.Tensor2D, classWeights: tf.Tensor2D, labels) => {
    const loss = classLevelLoss(name, getBuilt, { embeddings, classWeights });
    return classHead(loss)(embeddings, classWeights, labels);
  };
  return { loss: classLevelLoss(name, getBuilt, {}), head, specs };
}

/** Reorders a batch of K rounds over P classes into P classes of K adjacent rows. */
function classByClass<X extends tf.Tensor>(rows: X, imagesPerClass: number | undefined): X {
  if (imagesPerClass === undefined) return rows;
  const rounds_KPD = tf.reshape(rows, [imagesPerClass, (rows.shape[0] as number) / imagesPerClass, -1]);
  return tf.reshape(tf.transpose(rounds_KPD, [1, 0, 2]), rows.shape) as X;
}

function pairLevelLoss(name: string, getBuilt: () => BuiltLoss, spreadImagesPerClass?: number): PairLevelLoss {
  const loss = (gathered_BD: tf.Tensor2D, labels_B: tf.Tensor1D): LossResult => {
    const built = getBuilt();
    const embeddings = classByClass(gathered_BD, spreadImagesPerClass);
    const labels = classByClass(labels_B, spreadImagesPerClass);
    // Only a complete loss has a `kind`, and it needs no adapting.
    if (built.formula.kind !== undefined)
      return callFormula(built, embeddings, labels, /* memory */ undefined) as LossResult;
    const value = callFormula(built, pairInputs(embeddings, labels));
    const statistics = (): LossResult => unifiedLoss({ gamma: 1, margin: 0 })(stopGradient(embeddings), labels);
    return toLossResult(built, value, labels.shape[0], statistics);
  };
  return Object.assign(Object.defineProperty(loss, 'name', { value: name }), { kind: 'pair' as const });
}

function classLevelLoss(name: string, getBuilt: () => BuiltLoss, operands: Partial<ClassLossInputs>): ShardableLoss {
  // The mask `nonzero_B` is 0 for samples whose embedding is all zeros.
  const loss = (cosines: tf.Tensor2D, labels: tf.Tensor1D, nonzero_B?: tf.Tensor1D): LossResult => {
    const built = getBuilt();
    if (built.formula.kind !== undefined) return callFormula(built, cosines, labels, nonzero_B) as LossResult;
    const targets = equalMask(labels, tf.range(0, cosines.shape[1], 1, 'int32'));
    const value = callFormula(built, { ...operands, cosines, labels, targets });
    const statistics = (): LossResult => normFaceLoss({ gamma: 1 })(stopGradient(cosines), labels, nonzero_B);
    return toLossResult(built, value, labels.shape[0], statistics);
  };
  return Object.assign(Object.defineProperty(loss, 'name', { value: name }), {
    kind: 'class' as const,
    logits: 'cosine' as const,
    weightsPerClass: 1,
    shard(): never {
      throw new TrainingPlanError(
        `the loss ${name} of a plugin cannot train a sharded head. Set head.sharded to false.`,
      );
    },
  });
}

/** Checks the value that a plain function has returned for `size` samples, and adds the borrowed statistics. */
function toLossResult(built: BuiltLoss, value: unknown, size: number, statistics: () => LossResult): LossResult {
  const isFloatTensor = value instanceof tf.Tensor && value.dtype === 'float32';
  const isScalarOrPerSample = ({ rank, shape }: tf.Tensor): boolean => rank === 0 || (rank === 1 && shape[0] === size);
  if (!isFloatTensor || !isScalarOrPerSample(value as tf.Tensor)) {
    throw pluginFailure(
      built.definition,
      `returned ${describeValue(value)}. Return a float32 scalar tensor, or a tensor [${size}] with one loss for each sample.`,
    );
  }
  const valid_B = tf.ones<tf.Rank.R1>([size]);
  return {
    ...statistics(),
    loss: value.rank === 0 ? (value as tf.Scalar) : tf.mean(value),
    losses_B: tf.mul(valid_B, value), // This broadcasts a scalar.
    valid_B,
  };
}

/** Calls a plugin's loss, whose ops read the trainer's current tensors in place of the loss's own `tf.variable`s. */
function callFormula({ definition, formula, names: nameByVariable }: BuiltLoss, ...inputs: unknown[]): unknown {
  const call = (): unknown => {
    try {
      return formula(...inputs);
    } catch (error) {
      // tfjs throws this if an op gets an `nn.parameter`, which describes a parameter and is not a tensor.
      if (messageOf(error).endsWith("TensorLike, but got 'Object'"))
        (error as Error).message += '. Outside an nn.module, create a parameter with tf.variable in build.';
      throw error;
    }
  };
  return callTraced(definition, call, (variable) => {
    const name = nameByVariable.get(variable);
    if (name !== undefined) return lossTensor(name);
    if (!variable.trainable) return variable;
    throw new Error(
      'it reads a trainable tf.variable that would not be trained. Create it as float32 in build, outside the function that build returns.',
    );
  });
}

/** Losses are requested at every world size change, and each is built once. */
const builtLosses = new WeakMap<LossDefinition, Map<string, BuiltLoss>>();

function buildOnce(definition: LossDefinition, recipe: LossEntry, setting: LossSetting): BuiltLoss {
  const byKey = builtLosses.get(definition) ?? new Map<string, BuiltLoss>();
  const key = JSON.stringify([recipe, setting]);
  const built = byKey.get(key) ?? build(definition, recipe, setting);
  builtLosses.set(definition, byKey.set(key, built));
  return built;
}

function build(definition: LossDefinition, { level = 'pair', options }: LossEntry, setting: LossSetting): BuiltLoss {
  const { path, seed, spreadImagesPerClass: _, ...sizes } = setting;
  const { built, state } = collectVariables(path, () => {
    // All workers must draw the same initial values.
    using _seeded = seedMathRandom(seed);
    return callPlugin(definition, () => definition.build({ ...sizes, options: optionsFor(definition, options) }));
  });
  // Both functions and `nn.module`s are module-like.
  if (!isModuleLike(built)) {
    const problem = `returned ${describeValue(built)} from build. Return a function of the loss's inputs.`;
    throw pluginFailure(definition, problem);
  }
  if (typeof built !== 'function') return moduleLoss(definition, built, path, state);
  const { kind = level, logits = 'cosine', weightsPerClass = 1 } = built as Formula;
  if (kind !== level) throw pluginFailure(definition, `built a ${kind}-level loss. Define it with level: '${kind}'.`);
  if (logits !== 'cosine' || weightsPerClass !== 1) {
    const problem = 'built a loss of inner products or sub-centers. Name that built-in loss in the recipe instead.';
    throw pluginFailure(definition, problem);
  }
  return { ...state, definition, formula: built as Formula };
}

/** Adds the parameters of an `nn.module` to a loss's state, and makes its forward pass the formula. */
function moduleLoss(definition: LossDefinition, module: nn.Module, path: string, state: LossState): BuiltLoss {
  const table = networkTable();
  const scope = moduleScope(table);
  const forward = callPlugin(definition, () => scope.add(module, path));
  // A batch norm declares buffers, and each dropout layer takes a random index, counting from 0.
  const hasBatchNormOrDropout = table.buffers.length > 0 || scope.nextRandomIndex() > 0;
  if (hasBatchNormOrDropout) {
    throw pluginFailure(definition, 'has a batch norm or dropout, which only a backbone can have. Move it there.');
  }
  const formula = (inputs: unknown): tf.Tensor => {
    const parameters = Object.fromEntries(table.parameters.map(({ name }) => [name, lossTensor(name)]));
    return forward(inputs as tf.Tensor, { parameters, buffers: {}, training: true, batchNorm: 'per-shard' });
  };
  return { names: state.names, specs: [...state.specs, ...table.parameters], definition, formula };
}

function pairInputs(embeddings: tf.Tensor2D, labels: tf.Tensor1D): PairLossInputs {
  const same = equalMask(labels, labels);
  const indices = tf.range(0, labels.size, 1, 'int32');
  const positives = tf.sub<tf.Tensor2D>(same, equalMask(indices, indices));
  const cosines = classLogits.cosine(embeddings, embeddings);
  return { embeddings, labels, cosines, positives, negatives: tf.sub(1, same) };
}

function equalMask(rows: tf.Tensor1D, columns: tf.Tensor1D): tf.Tensor2D {
  return tf.cast(tf.equal<tf.Tensor2D>(tf.expandDims(rows, 1), tf.expandDims(columns, 0)), 'float32');
}
