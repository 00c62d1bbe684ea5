import type { Network } from '@circlet/backbone';
import type { TensorMap } from '@circlet/checkpoint';
import { torchShape } from './layout.ts';

/** The segments that DistributedDataParallel, torch.compile, FSDP and activation checkpointing insert into parameter names. */
const WRAPPERS = /(?<=^|\.)(module|_orig_mod|_fsdp_wrapped_module|_checkpoint_wrapped_module)\./g;

/** A second copy of the network: an EMA, or the key encoder of MoCo. It is taken only if no other copy fits. */
export const SECOND_COPY: RegExp = /(^|[._])(ema|momentum|teacher|swa|k)([._]|$)/;

/** This bounds the search of an untrusted file: the first layers tried, their names' depth, and the prefixes. */
const MAX_PREFIXES = 16;

/** The children of torchvision's ResNet by their index in `nn.Sequential(*resnet.children())`. */
const SEQUENTIAL_RESNET = ['conv1', 'bn1', 'relu', 'maxpool', 'layer1', 'layer2', 'layer3', 'layer4'];

/**
 * The tensors of a state dict, seen from one submodule. Each entry pairs a shortened name with the name in the file.
 */
export interface Submodule {
  /** For example `model.backbone.`; empty for the whole file. */
  readonly prefix: string;
  readonly inside: ReadonlyMap<string, string>;
  /** The other tensors, such as a neck or a loss's class weights, without the part of the prefix that they share. */
  readonly outside: readonly (readonly [name: string, inFile: string])[];
}

/** Removes the wrappers' segments from all names, unless two tensors would then have the same name. */
export function withoutWrappers<T>(tensors: ReadonlyMap<string, T>): Map<string, T> {
  const renamed = new Map([...tensors].map(([name, tensor]) => [name.replace(WRAPPERS, ''), tensor]));
  return renamed.size === tensors.size ? renamed : new Map(tensors);
}

/** Lists the prefixes under which a file may hold the network: those of the tensors that look like its first layer. */
export function candidatePrefixes(tensors: TensorMap, network: Network): string[] {
  const stemShape = torchShape(network.parameters[0]?.shape ?? []).join();
  const filters = [...tensors].filter(([, { shape }]) => shape.length === 4);
  const fitting = filters.filter(([, { shape }]) => shape.join() === stemShape);
  // If no convolution has the shape of the first layer, trying the first one gives the most helpful error.
  const stems = (fitting.length > 0 ? fitting : filters.slice(0, 1)).map(([name]) => name).slice(0, MAX_PREFIXES);
  const ordered = stems.sort((a, b) => Number(SECOND_COPY.test(a)) - Number(SECOND_COPY.test(b)));
  const prefixes = ordered.flatMap((name) => {
    // The last two segments name the layer and its tensor: `a.b.conv1.weight` gives the prefixes `a.` and `a.b.`.
    const modules = name.split('.', MAX_PREFIXES).slice(0, -2);
    return modules.map((_, index) => `${modules.slice(0, index + 1).join('.')}.`);
  });
  return [...new Set(['', ...prefixes])].slice(0, MAX_PREFIXES);
}

/** Divides a file's tensor names at a prefix. A ResNet in an `nn.Sequential` gets its layers' usual names back. */
export function submoduleAt(prefix: string, names: readonly string[]): Submodule {
  const isSequential = ['0.weight', '1.running_var', '4.0.conv1.weight'].every((name) => names.includes(prefix + name));
  const inside = new Map<string, string>();
  const outside: [string, string][] = [];
  const modules = prefix.split('.');
  for (const name of names) {
    if (name.startsWith(prefix)) {
      const own = name.slice(prefix.length);
      const named = isSequential ? own.replace(/^\d+/, (index) => SEQUENTIAL_RESNET[Number(index)] ?? index) : own;
      inside.set(named, name);
    } else {
      const parts = name.split('.');
      const numShared = parts.findIndex((part, index) => part !== modules[index]);
      outside.push([parts.slice(numShared).join('.'), name]);
    }
  }
  return { prefix, inside, outside };
}
