import { drawParameters, initialBuffers, type Network, type ParameterSpec, type Stem } from '@circlet/backbone';
import { numElements } from '@circlet/common';
import { initialClassWeights } from '@circlet/loss';
import { cachesFeatures, type OptimizerRecipe, type ParameterGroup, type Recipe } from '@circlet/recipe';
import { LOSS_PREFIX } from '../objective/loss-state.ts';
import type { HeadPlan } from './head-plan.ts';

/** The name of the class weights, [C, D], with one row for each class or sub-center. If they are sharded, each rank has a range of rows. */
export const HEAD = 'head.weight';

export interface ModelParameter {
  readonly name: string;
  readonly shape: readonly number[];
  /** The parameter's role, such as weight or norm scale, which decides whether it gets weight decay. */
  readonly group: ParameterGroup;
  /** A frozen parameter has no gradient, optimizer state or EMA, like one with `requires_grad=False`. */
  readonly trainable: boolean;
}

/** A network and its class weights. The parameters are in forward order, and their gradients are computed in the reverse order. */
export interface Model {
  readonly network: Network;
  /** The frozen layers whose cached output the training graphs take in place of pixels, if there are any. */
  readonly stem: Stem | null;
  readonly parameters: readonly ModelParameter[];
  /** Batch norm's running statistics. If they are frozen, they are listed as parameters that are not trainable instead. */
  readonly buffers: readonly { readonly name: string; readonly shape: readonly number[] }[];
  /** The `buffers` that training reads and does not update, because a frozen start has frozen their layers. */
  readonly frozenBuffers: ReadonlySet<string>;
  /** The losses' buffers, which are also among the parameters that are not trainable. */
  readonly lossBuffers: readonly ParameterSpec[];
  /** Yields the initial parameters and buffers by name. Each call draws them again, so that the host keeps no copy of the model. */
  initialValues(withHead?: boolean): Iterable<readonly [name: string, values: Float32Array]>;
}

/** Returns the total number of values in these tensors. */
export function numValues(tensors: readonly { readonly shape: readonly number[] }[]): number {
  return tensors.reduce((sum, { shape }) => sum + numElements(shape), 0);
}

/**
 * Lists a network's parameters and adds the class weights. The initial values depend only on the seed, so all ranks start equal.
 *
 * @param head - It is null if no loss has class weights.
 * @param lossSpecs - The losses' own parameters and buffers.
 */
export function buildModel(
  network: Network,
  recipe: Pick<Recipe, 'seed' | 'model' | 'optimizer' | 'data' | 'deterministic'>,
  head: HeadPlan | null,
  lossSpecs: readonly ParameterSpec[] = [],
): Model {
  const { seed, optimizer } = recipe;
  const dimension = network.embeddingDimension;
  const specs = [...network.parameters, ...lossSpecs];
  const parameters: ModelParameter[] = specs.map((spec) => ({
    name: spec.name,
    shape: spec.shape,
    group: spec.role,
    trainable: spec.trainable && rateFactorOf(optimizer, spec.name) > 0,
  }));
  const statistics = network.buffers.map(({ name, shape }) => ({ name, shape }));
  const areStatisticsFrozen = recipe.model.batchNorm === 'frozen' || network.probe !== undefined;
  if (areStatisticsFrozen) {
    // Every parameter needs a role. These take that of their norm's scale, although they are never decayed.
    parameters.push(...statistics.map((each) => ({ ...each, group: 'norm-scale' as const, trainable: false })));
  }
  if (head !== null) {
    // The loss of a sharded head computes its gradient in any case, so a factor of 0 only zeroes its learning rate.
    const trainable = head.sharded || rateFactorOf(optimizer, HEAD) > 0;
    parameters.push({ name: HEAD, shape: [head.numRows, dimension], group: 'head', trainable });
  }
  const isFrozen = (name: string): boolean => !parameters.some((each) => each.name === name && each.trainable);
  // A batch norm that trains must see every batch, even if its layer is frozen.
  const cachesFrozenLayers = cachesFeatures(recipe) && (areStatisticsFrozen || statistics.length === 0);
  return {
    network,
    stem: cachesFrozenLayers ? (network.stem?.(isFrozen) ?? null) : null,
    parameters,
    buffers: areStatisticsFrozen ? [] : statistics,
    frozenBuffers: new Set(),
    lossBuffers: lossSpecs.filter(({ trainable }) => !trainable),
    *initialValues(withHead = true) {
      yield* drawParameters({ parameters: specs }, seed);
      yield* initialBuffers(network);
      if (head === null || !withHead) return;
      const { totalRows: numClasses, firstRow: firstClass, numRows } = head;
      yield [HEAD, initialClassWeights({ dimension, seed, numClasses, firstClass, numRows })];
    },
  };
}

/**
 * Returns the model with zeros for initial values. If a loss has tensors of its own, which a checkpoint may lack, only
 * the class weights are zeros.
 */
export function withBlankWeights(model: Model): Model {
  const hasLossTensors = model.parameters.some(({ name }) => name.startsWith(LOSS_PREFIX));
  return {
    ...model,
    *initialValues() {
      if (hasLossTensors) yield* model.initialValues(/* withHead */ false);
      for (const { name, shape } of [...model.parameters, ...model.buffers])
        if (!hasLossTensors || name === HEAD) yield [name, new Float32Array(numElements(shape))];
    },
  };
}

/** Returns the model as a frozen start trains it. */
export function withFrozenBackbone(model: Model, freeze: Recipe['freezeBackbone']): Model {
  const parameters = model.parameters.map((each) =>
    isFrozenAtStart(each.name, freeze) ? { ...each, trainable: false } : each,
  );
  const buffers = freeze.keepStatistics === true ? model.buffers.map(({ name }) => name) : [];
  return { ...model, parameters, frozenBuffers: new Set(buffers.filter((name) => isFrozenAtStart(name, freeze))) };
}

export function isFrozenAtStart(tensor: string, { except = [] }: Recipe['freezeBackbone']): boolean {
  return tensor !== HEAD && !except.some((layer) => isInLayer(tensor, layer));
}

/** Returns the factor on a parameter's learning rate. A factor of 0 freezes the parameter. */
export function rateFactorOf({ rateFactors }: OptimizerRecipe, parameter: string): number {
  return rateFactors.findLast(({ layer }) => isInLayer(parameter, layer))?.factor ?? 1;
}

export function isInLayer(parameter: string, layer: string): boolean {
  return `${parameter}.`.startsWith(`${layer}.`);
}
