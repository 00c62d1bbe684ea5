import { BUILT_IN_BACKBONES } from '@circlet/backbone';
import type { Recipe } from '@circlet/recipe';
import { optimizerOf } from '@circlet/recipe/internal';
import type { Engine } from '@circlet/tensorflow';
import { TrainingPlanError } from '../errors.ts';
import {
  HEAD,
  isFrozenAtStart,
  isInLayer,
  type Model,
  type ModelParameter,
  numValues,
  rateFactorOf,
} from '../plan/model.ts';
import { isSmall } from '../step/packing.ts';

/**
 * Parameters that the optimizer updates as one variable, with one learning rate and weight decay. A flat group stores many small
 * parameters in one vector. Every other group is a single parameter, and has that parameter's name and shape.
 */
export interface ParameterGroup {
  readonly name: string;
  readonly shape: readonly number[];
  readonly isFlat: boolean;
  readonly parameters: readonly ModelParameter[];
  /** The factor on the recipe's learning rate. */
  readonly rateFactor: number;
  readonly weightDecay: number;
  /** Whether a frozen start leaves this group unchanged. */
  readonly isFrozenAtStart: boolean;
  /** If this is set, weight decay skips the rows whose largest absolute value is below it. */
  readonly decayFloor?: number | undefined;
}

/** TensorFlow splits a vector without copying it if every part is a multiple of 64 bytes long, which is this many 16-bit values. */
const ALIGNED_VALUES = 32;

/** Returns the groups of all trainable parameters. */
export function parameterGroups({ parameters }: Model, recipe: Recipe, engine: Engine): ParameterGroup[] {
  const { optimizer, freezeBackbone } = recipe;
  const canFlatten = optimizerOf(optimizer).canFlattenOnCpu || engine.usesGpu === true;
  const groups = new Map<string, ParameterGroup & { parameters: ModelParameter[] }>();
  for (const parameter of parameters.filter(({ trainable }) => trainable)) {
    // A parameter's own `group` is its role, such as 'weight' or 'bias', and not one of the groups made here.
    const { name, shape, group: role } = parameter;
    const rateFactor = rateFactorOf(optimizer, name);
    const weightDecay = optimizer.decayed.includes(role) ? optimizer.weightDecay : 0;
    const isFrozen = isFrozenAtStart(name, freezeBackbone);
    const isFlat = canFlatten && name !== HEAD && isSmall(parameter, engine);
    // Aligned 16-bit parameters get their own vector, which a GPU casts with one op and splits without copying.
    const key = isFlat
      ? JSON.stringify([rateFactor, weightDecay, isFrozen, isAligned(parameter), isUsedIn16Bits(parameter)])
      : name;
    const group = groups.get(key) ?? {
      name: isFlat ? `flat/${groups.size}` : name,
      shape,
      isFlat,
      parameters: [],
      rateFactor,
      weightDecay,
      isFrozenAtStart: isFrozen,
      decayFloor: name === HEAD ? optimizer.headDecayFloor : undefined,
    };
    group.parameters.push(parameter);
    groups.set(key, group);
  }
  return [...groups.values()].map((group) =>
    group.isFlat ? { ...group, shape: [numValues(group.parameters)] } : group,
  );
}

export function isAligned(parameter: ModelParameter): boolean {
  return numValues([parameter]) % ALIGNED_VALUES === 0;
}

/** Returns whether mixed precision casts a parameter to 16 bits. Norm layers' parameters and biases are left out. */
export function isUsedIn16Bits({ group }: ModelParameter): boolean {
  return group === 'weight' || group === 'prelu';
}

/** @throws TrainingPlanError if the recipe names a layer that the network lacks, so that a typo is not ignored */
export function assertLayersExist({ model, optimizer, freezeBackbone }: Recipe, { parameters }: Model): void {
  const exists = (layer: string): boolean => parameters.some(({ name }) => isInLayer(name, layer));
  const { except = [] } = freezeBackbone;
  // A backbone's options decide which new layers it has, so a frozen start may list all of them.
  const newLayers = BUILT_IN_BACKBONES.find(({ name }) => name === model.backbone)?.weights.newLayers;
  const required = except.some(exists) ? except.filter((layer) => newLayers?.test(`${layer}.`) !== true) : except;
  const unknown = [
    ...optimizer.rateFactors.map(({ layer }) => ({ key: 'optimizer.rateFactors', layer })),
    ...required.map((layer) => ({ key: 'freezeBackbone.except', layer })),
  ].find(({ layer }) => !exists(layer));
  if (unknown === undefined) return;
  const lastLayers = [...new Set(parameters.map(({ name }) => name.split('.')[0]))].slice(-6);
  throw new TrainingPlanError(
    `${unknown.key}: the network has no layer '${unknown.layer}'; its last layers are ${lastLayers.join(', ')}`,
  );
}
