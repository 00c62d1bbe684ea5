import { initialBuffers, initialParameters, type Network, PROBE_PREFIX } from '@circlet/backbone';
import type { NamedTensor, TensorMap } from '@circlet/checkpoint';
import { WeightsMismatchError, WeightsStructureError } from './errors.ts';
import { flattenedChannels, fromTorch, torchShape, withInputsReversed } from './layout.ts';
import { candidatePrefixes, type Submodule, submoduleAt } from './module-prefixes.ts';
import { guessNames, isTrainingOnly, type NameMap, nameMapOf, type WeightNames } from './name-maps.ts';
import { fromInitializers } from './onnx/backbone-weights.ts';
import { matchGraph } from './onnx/match-graph.ts';
import { isOnnxBackbone } from './onnx/stored-backbone.ts';
import type { WeightsFile } from './read-weights.ts';
import { guessVitNames, isVit, splitVitTensors } from './vit-names.ts';

// A tensor has three names. Its `key` in the file may be `model.backbone.conv1.weight`. Without the prefix `model.` of
// its submodule, that is its `libraryName`, `backbone.conv1.weight`. A `NameMap` turns this into the network's `name`,
// `conv1.weight`.

export interface MatchedWeights {
  /** The naming scheme of the file. `graph` means that the tensors were matched by their role in an ONNX graph. */
  readonly names: WeightNames | 'graph';
  /** The prefix under which the file holds the network, such as `model.`, if it has one. */
  readonly prefix?: string;
  /** Every parameter and running statistic of the network, in its names and layouts. */
  readonly tensors: TensorMap;
  /** The file's tensors that the embeddings do not need, such as a classifier. */
  readonly leftOut: readonly string[];
  /** The network's tensors that the file lacks. They have their initial values. */
  readonly initial: readonly string[];
  /** The number of batch norms that an ONNX exporter folded away. Each loads as a bias, unfit for fine-tuning. */
  readonly numMerged: number;
}

/**
 * Maps a file's tensors to a network's parameters and running statistics, like a strict `load_state_dict`. It matches them by
 * name, or else by their role in an ONNX graph.
 *
 * @param names - The naming scheme of the file. `auto` detects it.
 * @param seed - The seed that initializes the tensors which the file may omit.
 * @throws WeightsMismatchError that lists missing keys, unexpected keys and shape mismatches, or WeightsStructureError
 * @example
 * import { resnet50 } from '@circlet/backbone';
 * const { tensors, leftOut } = await matchWeights(await readWeights('resnet50.pth'), resnet50());
 */
export async function matchWeights(
  file: WeightsFile,
  network: Network,
  names: WeightNames | 'auto' = 'auto',
  seed: number = 1,
): Promise<MatchedWeights> {
  if (isOnnxBackbone(network) && file.metadata['format'] !== 'circlet') {
    const loaded = await fromInitializers(file, network);
    const initial = network.parameters.map(({ name }) => name).filter((name) => !loaded.has(name));
    return { names: 'graph', tensors: inOrder(network, loaded, seed), leftOut: [], initial, numMerged: 0 };
  }
  if (isVit(network)) return matchAnyPrefix({ ...file, tensors: splitVitTensors(file.tensors) }, network, names, seed);
  let nameMismatch: WeightsMismatchError;
  try {
    return matchAnyPrefix(file, network, names, seed);
  } catch (error) {
    if (file.graph === null || names !== 'auto' || !(error instanceof WeightsMismatchError)) throw error;
    nameMismatch = error;
  }
  const matched = await matchGraph(file.path, file.graph, file.tensors, network).catch((error: unknown) => {
    if (!(error instanceof WeightsStructureError)) throw error;
    throw new WeightsStructureError(file.path, network.name, error.place, nameMismatch.differences);
  });
  const { tensors, numMerged } = matched;
  return { names: 'graph', tensors: inOrder(network, tensors, seed), leftOut: [], initial: [], numMerged };
}

/** Tries the whole file, then each submodule that may be the network. @throws the mismatch with the fewest differences */
function matchAnyPrefix(
  file: WeightsFile,
  network: Network,
  names: WeightNames | 'auto',
  seed: number,
): MatchedWeights {
  const inFile = [...file.tensors.keys()];
  const mismatches: WeightsMismatchError[] = [];
  for (const prefix of file.graph === null ? candidatePrefixes(file.tensors, network) : ['']) {
    const submodule = submoduleAt(prefix, inFile);
    // fast-reid keeps its BNNeck and pooling under `heads.`. A submodule without them would give other embeddings.
    if (submodule.outside.some(([name]) => /^heads\.(bottleneck|bnneck|pool_layer)\./.test(name))) continue;
    try {
      return matchNames(file, submodule, network, names, seed);
    } catch (error) {
      if (!(error instanceof WeightsMismatchError)) throw error;
      mismatches.push(error);
    }
  }
  const count = ({ differences }: WeightsMismatchError): number => Object.values(differences).flat().length;
  throw mismatches.reduce((best, mismatch) => (count(mismatch) < count(best) ? mismatch : best));
}

/** Matches one submodule by name. @throws WeightsMismatchError */
function matchNames(
  file: WeightsFile,
  submodule: Submodule,
  network: Network,
  names: WeightNames | 'auto',
  seed: number,
): MatchedWeights {
  const { prefix, inside } = submodule;
  const scheme = names === 'auto' ? detectScheme(file, inside.keys(), network) : names;
  const map = nameMapOf(network, scheme);
  const { loaded, notLoaded, leftOut, unexpected, wrongShapes } = loadTensors(file, submodule, network, map, scheme);
  const missing = notLoaded
    .filter((name) => !map.isOptional(name) && !name.startsWith(PROBE_PREFIX) && !wrongShapes.has(name))
    .map((name) => prefix + map.toLibrary(name));
  if (missing.length > 0 || unexpected.length > 0 || wrongShapes.size > 0) {
    const differences = { missing, unexpected, shapes: [...wrongShapes.values()] };
    throw new WeightsMismatchError(file.path, network.name, scheme, differences);
  }
  const tensors = inOrder(network, loaded, seed);
  return { names: scheme, ...(prefix !== '' && { prefix }), tensors, leftOut, initial: notLoaded, numMerged: 0 };
}

interface LoadResult {
  readonly loaded: TensorMap;
  readonly notLoaded: string[];
  /** The keys of unused tensors that are known to be irrelevant, such as a classifier. Any other is `unexpected`. */
  readonly leftOut: string[];
  readonly unexpected: string[];
  /** A message for each name whose tensor has another shape in the file. */
  readonly wrongShapes: ReadonlyMap<string, string>;
}

/** Loads what fits and reports the rest, like `load_state_dict(strict=False)`. */
function loadTensors(
  file: WeightsFile,
  { inside, outside }: Submodule,
  network: Network,
  map: NameMap,
  scheme: WeightNames,
): LoadResult {
  const needed = new Map([...network.parameters, ...network.buffers].map(({ name, shape }) => [name, shape]));
  const namesInside = new Set([...inside.keys()].map(map.toCirclet));

  // A tensor outside the submodule is used only if it fills a gap, such as a BNNeck stored beside the backbone.
  const candidates = new Map(inside);
  const leftOut = [...(file.unread ?? [])];
  for (const [libraryName, key] of outside) {
    const name = map.toCirclet(libraryName);
    const fillsGap = name !== null && needed.has(name) && !namesInside.has(name) && !candidates.has(libraryName);
    if (fillsGap) candidates.set(libraryName, key);
    else leftOut.push(key);
  }

  const loaded = new Map<string, NamedTensor>();
  const unexpected: string[] = [];
  const wrongShapes = new Map<string, string>();
  for (const [libraryName, key] of candidates) {
    const found = file.tensors.get(key) as NamedTensor;
    const name = map.toCirclet(libraryName);
    const targets = name === null ? [] : targetsOf(name, needed, namesInside);
    if (targets.length === 0) {
      // `skipsMismatch` marks a name such as `fc.weight`, which is taken for a classifier if it does not fit.
      const isIrrelevant = name === null || map.skipsMismatch(name) || isTrainingOnly(libraryName);
      (isIrrelevant ? leftOut : unexpected).push(key);
      continue;
    }
    const isDuplicate = targets.some((target) => loaded.has(target));
    if (isDuplicate) unexpected.push(key);
    for (const target of targets) {
      const shape = needed.get(target) as readonly number[];
      const expected = scheme === 'circlet' ? shape : torchShape(shape);
      if (isShape(found.shape, expected)) {
        let { values } = found;
        if (scheme !== 'circlet') values = fromTorch(values, { shape, channels: flattenedChannels(network, target) });
        loaded.set(target, map.expectsBgr(target) ? withInputsReversed({ shape, values }) : { shape, values });
      } else if (map.skipsMismatch(target)) leftOut.push(key);
      else wrongShapes.set(target, `${key} should be [${expected.join(', ')}], it is [${found.shape.join(', ')}]`);
    }
  }
  const notLoaded = [...needed.keys()].filter((name) => !loaded.has(name));
  return { loaded, notLoaded, leftOut, unexpected, wrongShapes };
}

/** The MGN and ABE backbones have these parallel branches, which all start as copies of the same pretrained layers. */
const BRANCHES = ['b1', 'b2', 'b3', 'attention'];

/** Returns the tensors that a file's tensor fills: that of its name, and its copies in branches that the file lacks. */
function targetsOf(name: string, needed: ReadonlyMap<string, unknown>, inFile: ReadonlySet<string | null>): string[] {
  const copies = BRANCHES.map((branch) => `${branch}.${name}`).filter((target) => !inFile.has(target));
  return [name, ...copies].filter((target) => needed.has(target));
}

/** Compares shapes. ONNX may store a per-channel vector as [C, 1, 1]. */
function isShape(found: readonly number[], expected: readonly number[]): boolean {
  const plain =
    expected.length === 1 && found.length === 3 && found[1] === 1 && found[2] === 1 ? found.slice(0, 1) : found;
  return plain.join() === expected.join();
}

function detectScheme({ tensors, metadata }: WeightsFile, names: Iterable<string>, network: Network): WeightNames {
  const firstFilter = network.parameters[0]; // Its shape reveals the layout.
  const isCircletLayout =
    firstFilter !== undefined && tensors.get(firstFilter.name)?.shape.join() === firstFilter.shape.join();
  const isCirclet = metadata['format'] === 'circlet' || isCircletLayout;
  return isVit(network) && !isCirclet ? guessVitNames([...names]) : guessNames(network.name, names, isCirclet);
}

/** Returns all of the network's tensors in its own order. Those that were not loaded get their initial values. */
function inOrder(network: Network, loaded: ReadonlyMap<string, NamedTensor>, seed: number): TensorMap {
  const specs = [...network.parameters, ...network.buffers];
  const initial = omittedValues(network, loaded, seed);
  return new Map(
    specs.map(({ name, shape }) => [name, loaded.get(name) ?? { shape, values: initial.get(name) as Float32Array }]),
  );
}

/** Initializes omitted tensors. The network's random stream takes seconds to draw, so it is drawn only if needed. */
function omittedValues(network: Network, loaded: TensorMap, seed: number): Map<string, Float32Array> {
  const omitted = network.parameters.filter(({ name }) => !loaded.has(name));
  const isRandom = omitted.some(({ initializer: { kind } }) => kind !== 'constant' && kind !== 'values');
  const drawn = isRandom ? network : { ...network, parameters: omitted };
  return new Map([...initialParameters(drawn, seed), ...initialBuffers(network)]);
}
