import { memoryOf, type Recipe } from '@circlet/recipe';
import { optimizerOf, OPTIMIZERS } from '@circlet/recipe/internal';
import type { Engine, HostBuffer, Variable } from '@circlet/tensorflow';
import { memorySpecs } from '../objective/cross-batch-memory.ts';
import { type ParameterGroup, parameterGroups } from '../optimizer/parameter-groups.ts';
import { type Model, numValues } from '../plan/model.ts';
import { INITIAL_SCALING, LOSS_SCALING } from '../step/loss-scaling.ts';
import { FlatVariable, writeAll } from './flat-variables.ts';

type Variables = Readonly<Record<string, Variable>>;

/** All training state on the device, by checkpoint name. Small tensors are views of shared flat vectors, as in FSDP. */
export interface TrainingVariables extends Disposable {
  readonly parameters: Variables;
  /** The running statistics of batch norm. */
  readonly buffers: Variables;
  /** `optimizer/momentum/…` for SGD, or `optimizer/first/…` and `optimizer/second/…` for Adam's moments. */
  readonly optimizer: Variables;
  /** `average/…`, if the recipe keeps an EMA of the weights. */
  readonly averages: Variables;
  /** `memory/…`, if a loss has a cross-batch memory. */
  readonly memory: Variables;
  /** `optimizer/loss-scaling`, in fp16. */
  readonly scaling: Variables;
  /** The optimizer's parameter groups. The tensors of a flat group share one vector. */
  readonly groups: readonly ParameterGroup[];
  /** Looks up variables that own their memory, unlike views: a group, its optimizer state or EMA, or `BUFFERS`. */
  storage(names: readonly string[]): Variables;
  /** Returns the variables of a checkpoint, in an order that is the same on all ranks. */
  all(): Variable[];
  /** Writes the initial values again. */
  reset(): void;
}

/** The name of the flat variable that stores all running statistics, in the model's order. */
export const BUFFERS = 'flat/buffers';

/** A slot is a tensor that the optimizer keeps for each parameter. */
export function slotName(slot: string, parameter: string): string {
  return `optimizer/${slot}/${parameter}`;
}

export function slotNames(optimizer: Recipe['optimizer'], parameter: string): string[] {
  return optimizerOf(optimizer).slots.map((slot) => slotName(slot, parameter));
}

export function averageName(parameter: string): string {
  return `average/${parameter}`;
}

/** Returns whether a variable is a slot of an optimizer with a bias correction, such as one of Adam's moments. */
export function isCorrectedMoment(name: string): boolean {
  return Object.values(OPTIMIZERS).some(
    ({ slots, biasCorrections }) =>
      biasCorrections.length > 0 && slots.some((slot) => name.startsWith(slotName(slot, ''))),
  );
}

/**
 * Creates all variables with the initial values of `first`. A reset writes those of `model`.
 *
 * @param isLarge - Selects variables that get their values from `buffers` instead. Without one, their values are
 * undefined, so that a CPU gives them no memory yet.
 */
export function createVariables(
  engine: Engine,
  model: Model,
  recipe: Recipe,
  first: Model = model,
  isLarge: (name: string) => boolean = () => false,
  buffers?: ReadonlyMap<string, HostBuffer>,
): TrainingVariables {
  const groups = parameterGroups(model, recipe, engine);
  const flats = createFlatVariables(engine, model, recipe, groups);
  // `storage` has the variables that own memory, and `views` the ranges of flat ones. A checkpoint has both kinds.
  const views = new Map(flats.flatMap((flat) => flat.views.map((view) => [view.name, view])));
  const storage = new Map(flats.map((flat) => [flat.storage.name, flat.storage]));
  const checkpointVariables = new Map<string, Variable>();
  const viewValues: [Variable, Float32Array][] = [];
  const dispose = (): void => storage.forEach((variable) => variable[Symbol.dispose]());
  // TensorFlow's limit counts memory that was never touched too, so the large variables share one placeholder.
  const large = buffers === undefined ? model.parameters.find(({ name }) => isLarge(name)) : undefined;
  try {
    using blank = large && engine.allocate({ shape: large.shape, dtype: 'float32' });
    for (const { name, shape, values } of initialValues(first, recipe)) {
      // A tensor that no flat vector holds gets its own variable. The views' values are uploaded together afterwards.
      const view = views.get(name);
      const spec = { shape, dtype: 'float32' } as const;
      const buffer = isLarge(name) ? (buffers?.get(name) ?? blank) : undefined;
      if (view === undefined) storage.set(name, engine.createVariable(name, spec, buffer ?? values));
      else viewValues.push([view, values]);
      checkpointVariables.set(name, view ?? (storage.get(name) as Variable));
    }
    writeAll(viewValues);
  } catch (error) {
    // A worker that lacks the memory may try again with a smaller shard of the head.
    dispose();
    throw error;
  }

  const named = (tensors: readonly { readonly name: string }[]): Variables =>
    Object.fromEntries(tensors.map(({ name }) => [name, checkpointVariables.get(name) as Variable]));
  const matching = (test: (name: string) => boolean): Variables =>
    Object.fromEntries([...checkpointVariables].filter(([name]) => test(name)));
  const byKind = {
    parameters: named(model.parameters),
    buffers: named(model.buffers),
    optimizer: matching((name) => name.startsWith('optimizer/') && name !== LOSS_SCALING),
    averages: matching((name) => name.startsWith('average/')),
    memory: matching((name) => name.startsWith('memory/')),
    scaling: matching((name) => name === LOSS_SCALING),
  };
  function* resetValues(): Generator<[Variable, Float32Array]> {
    for (const { name, values } of initialValues(model, recipe))
      yield [checkpointVariables.get(name) as Variable, values];
  }
  return {
    ...byKind,
    groups,
    storage: (names) => Object.fromEntries(names.map((name) => [name, storage.get(name) as Variable])),
    all: () => Object.values(byKind).flatMap((variables) => Object.values(variables)),
    reset: () => writeAll(resetValues()),
    [Symbol.dispose]: dispose,
  };
}

/** Creates a flat variable for each flat group, for each of its slots and its EMA, and for the running statistics. */
function createFlatVariables(
  engine: Engine,
  { buffers }: Model,
  recipe: Recipe,
  groups: readonly ParameterGroup[],
): FlatVariable[] {
  const prefixes = [
    '', // The parameters themselves have no prefix.
    ...slotNames(recipe.optimizer, ''), // An empty name leaves the prefix, such as `optimizer/momentum/`.
    ...(recipe.movingAverage === null ? [] : [averageName('')]),
  ];
  const flats = groups
    .filter(({ isFlat }) => isFlat)
    .flatMap((group) =>
      prefixes.map((prefix) => {
        const tensors = group.parameters.map(({ name, shape }) => ({ name: prefix + name, shape }));
        return new FlatVariable(engine, prefix + group.name, tensors);
      }),
    );
  if (buffers.length === 0) return flats;
  flats.push(new FlatVariable(engine, BUFFERS, buffers));
  if (recipe.movingAverage?.buffers !== true) return flats;
  const averages = buffers.map(({ name, shape }) => ({ name: averageName(name), shape }));
  return [...flats, new FlatVariable(engine, averageName(BUFFERS), averages)];
}

interface InitialValue {
  readonly name: string;
  readonly shape: readonly number[];
  readonly values: Float32Array;
}

/** Yields the initial values lazily, so that the host holds one large tensor at a time. */
function* initialValues(model: Model, recipe: Recipe): Generator<InitialValue> {
  const trainable = model.parameters.filter((parameter) => parameter.trainable);
  const emaCandidates = [...trainable, ...(recipe.movingAverage?.buffers === true ? model.buffers : [])];
  const averaged = new Set(recipe.movingAverage === null ? [] : emaCandidates.map(({ name }) => name));
  const shapes = new Map([...model.parameters, ...model.buffers].map(({ name, shape }) => [name, shape]));
  for (const [name, values] of model.initialValues()) {
    const shape = shapes.get(name) as readonly number[];
    yield { name, shape, values };
    if (averaged.has(name)) yield { name: averageName(name), shape, values };
  }
  const memory = memoryOf(recipe);
  const zeroed = [
    ...trainable.flatMap(({ name, shape }) => slotNames(recipe.optimizer, name).map((slot) => ({ name: slot, shape }))),
    ...(memory === null ? [] : memorySpecs(memory, model.network.embeddingDimension)),
  ];
  // Variables copy their initial values, so one array serves all. An array for each would start many garbage collections.
  const zeros = new Float32Array(zeroed.reduce((max, tensor) => Math.max(max, numValues([tensor])), 0));
  for (const { name, shape } of zeroed) yield { name, shape, values: zeros.subarray(0, numValues([{ shape }])) };
  if (recipe.precision === 'fp16') {
    yield { name: LOSS_SCALING, shape: [2], values: Float32Array.from(INITIAL_SCALING) };
  }
}
