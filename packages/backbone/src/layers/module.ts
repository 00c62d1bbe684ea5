import { describeValue } from '@circlet/plugins';
import type { Tensor } from '@tensorflow/tfjs-core';
import { BackboneOptionsError } from '../errors.ts';
import type { ForwardContext } from '../network.ts';
import type { NetworkTable } from '../network-table.ts';
import type { Layer } from './layers.ts';

/** Describes a layer, like an `nn.Module` of PyTorch, but holds no tensors: each forward pass supplies them. */
export interface Module<Input = Tensor> {
  /** Declares the parameters under `path`, and returns the function that runs the layer. */
  declare(scope: ModuleScope, path: string): (x: Input, context: ForwardContext) => Tensor;
}

/** A module, or a function without parameters. It is typed as a method so that `(x: Tensor4D) => …` also fits. */
export type ModuleLike = Module | { forward(this: void, x: Tensor): Tensor }['forward'];

/** The state that the modules of one network share while they are declared. */
export interface ModuleScope {
  /** The registry of the network's parameters and buffers. */
  readonly table: NetworkTable;
  /** Declares a module. One that is used in several places is declared once, so these places share its weights. */
  add(module: ModuleLike, path: string): Layer<Tensor>;
  /** Returns 0, 1, 2 and so on: a number for each layer that draws random values. */
  nextRandomIndex(): number;
}

export function isModuleLike(value: unknown): value is ModuleLike {
  return typeof value === 'function' || typeof (value as Partial<Module> | null | undefined)?.declare === 'function';
}

export function moduleScope(table: NetworkTable): ModuleScope {
  const declared = new Map<Module, Layer<Tensor>>();
  let numRandom = 0;
  const scope: ModuleScope = {
    table,
    add(module, path) {
      if (!isModuleLike(module)) {
        throw new BackboneOptionsError(`layer ${path}`, [
          `expected an nn layer or a function, got ${describeValue(module)}`,
        ]);
      }
      if (typeof module === 'function') return (x) => module(x);
      const layer = declared.get(module) ?? module.declare(scope, path);
      declared.set(module, layer);
      return layer;
    },
    nextRandomIndex: () => numRandom++,
  };
  return scope;
}

/** Joins the parts of a parameter's name. The outermost module has an empty path. */
export function childPath(path: string, name: string | number): string {
  return path === '' ? String(name) : `${path}.${name}`;
}
