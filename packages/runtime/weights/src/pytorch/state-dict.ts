import { isInstance } from '@circlet/common/internal/realms';
import { isArray, OpaqueObject, type PickleValue } from '@circlet/data/pickle';
import { MAX_WEIGHTS_TENSORS } from '../limits.ts';
import { withoutWrappers } from '../module-prefixes.ts';
import { TorchTensor, UnreadableTensor } from './torch-names.ts';

/** Where trainers keep the weights: Lightning, timm, fast-reid, torchvision's references, InsightFace, DeepSpeed. */
const USUAL_KEYS = [
  'state_dict',
  'model',
  'state_dict_backbone',
  'model_state_dict',
  'backbone',
  'net',
  'network',
  'model_state',
  'module',
];

/** Optimizers and schedulers hold tensors too, and never the weights. */
const TRAINING_STATE = /optim|^opt$|sched|scaler|rng/i;

/** Dictionaries and lists are searched to this depth. */
const MAX_SEARCH_DEPTH = 3;
/** Modules are nested at most this deep. */
const MAX_MODULE_DEPTH = 32;
/** A pickle may refer to one container many times, so the number of visited entries needs a limit of its own. */
const MAX_VISITS = 16 * MAX_WEIGHTS_TENSORS;

/** Which part of a checkpoint holds the weights. */
export interface CheckpointEntry {
  /** The keys that lead to the weights; none if the file is a bare state_dict. */
  readonly keys: readonly string[];
  /** The checkpoint's other top-level keys. */
  readonly skipped: readonly string[];
}

type Tensors = Map<string, TorchTensor | UnreadableTensor>;

interface Found {
  readonly keys: readonly string[];
  readonly tensors: Tensors;
}

interface Search {
  visits: number;
  /** The class names of the pickled objects that the reader does not know, for the error message. */
  readonly classes: Set<string>;
}

/**
 * Finds a network's tensors in what a PyTorch file holds: a state_dict, a pickled or scripted module, or a checkpoint with one of
 * these. In a checkpoint a usual key wins; without one, the entry with the most tensors does.
 *
 * @throws Error with a sentence if there are no weights, or if one of them cannot be read
 */
export function stateDictIn(value: PickleValue): CheckpointEntry & { readonly tensors: Map<string, TorchTensor> } {
  const search: Search = { visits: 0, classes: new Set() };
  const { keys, tensors: found } = findWeights(value, [], search);
  const topKeys = isInstance(value, Map) ? [...value.keys()].filter((key) => typeof key === 'string') : [];
  if (found.size === 0) {
    const has = topKeys.length === 0 ? '' : `; its keys are ${topKeys.slice(0, 10).join(', ')}`;
    const classes = [...search.classes].slice(0, 10).join(', ');
    throw new Error(`it has no dictionary of tensors${has}${classes === '' ? '' : `; it names ${classes}`}`);
  }
  const tensors = new Map<string, TorchTensor>();
  for (const [name, tensor] of found) {
    if (tensor instanceof UnreadableTensor) throw new Error(`${name} is ${tensor.description}`);
    tensors.set(name, tensor);
  }
  const skipped = keys.length === 0 ? [] : topKeys.filter((key) => key !== keys[0]);
  // `withoutWrappers` strips name segments such as DDP's `module.` and torch.compile's `_orig_mod.`.
  return { tensors: withoutWrappers(tensors), keys, skipped };
}

/** Returns the tensors of `value` itself, or of its best nested entry if that has more. `keys` lead to `value`. */
function findWeights(value: PickleValue, keys: readonly string[], search: Search): Found {
  const tensors: Tensors = new Map();
  if (value instanceof OpaqueObject) {
    search.classes.add(value.className);
    collectModule(value, '', tensors, search, 0);
    if (tensors.size > 0) return { keys, tensors };
  }
  const inner: Found[] = [];
  for (const [key, entry] of entriesOf(value, search)) {
    if (isTensor(entry)) {
      // The tensors of a list have no names, so they are no state_dict.
      if (!isArray(value)) tensors.set(key, entry);
    } else if (keys.length < MAX_SEARCH_DEPTH && !TRAINING_STATE.test(key)) {
      const found = findWeights(entry, [...keys, key], search);
      if (found.tensors.size > 0) inner.push(found);
    }
  }
  const foundUnder = (key: string): Found | undefined => inner.find((found) => found.keys[keys.length] === key);
  const usual = USUAL_KEYS.map(foundUnder).find((found) => found !== undefined);
  // The candidate with the most tensors wins. This level's own compete too, but may be just a few, like the last loss.
  return (usual === undefined ? inner : [usual]).reduce(
    (best, found) => (found.tensors.size > best.tensors.size ? found : best),
    { keys, tensors },
  );
}

/** Collects what `state_dict()` would return for an `nn.Module` that was saved whole, by torch.save or torch.jit.save. */
function collectModule(module: OpaqueObject, prefix: string, tensors: Tensors, search: Search, depth: number): void {
  const { state, className } = module;
  if (!isInstance(state, Map)) return;
  if (depth > MAX_MODULE_DEPTH) throw new Error(`its modules are nested more than ${MAX_MODULE_DEPTH} deep`);
  const isTorchScript = className.startsWith('__torch__.');
  const groups = isTorchScript
    ? [state]
    : ['_parameters', '_buffers', '_modules'].map((group) => state.get(group) ?? null);
  for (const [name, member] of groups.flatMap((group) => entriesOf(group, search))) {
    if (isTensor(member)) tensors.set(prefix + name, member);
    else if (member instanceof OpaqueObject) collectModule(member, `${prefix}${name}.`, tensors, search, depth + 1);
  }
}

/** Returns the items of a list by their index, and those of a dictionary whose keys are strings. */
function entriesOf(value: PickleValue, search: Search): (readonly [string, PickleValue])[] {
  const entries = isArray(value)
    ? value.map((item, index) => [String(index), item] as const)
    : [...(isInstance(value, Map) ? value : [])];
  search.visits += entries.length;
  if (search.visits > MAX_VISITS) throw new Error(`it has more than ${MAX_VISITS} entries`);
  return entries.filter((entry): entry is [string, PickleValue] => typeof entry[0] === 'string');
}

function isTensor(value: PickleValue): value is TorchTensor | UnreadableTensor {
  return value instanceof TorchTensor || value instanceof UnreadableTensor;
}
