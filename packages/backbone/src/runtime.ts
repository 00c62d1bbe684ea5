import type * as Ops from '@circlet/ops';
import type * as Tf from '@tensorflow/tfjs-core';

// A backbone's file holds both its recipe options and its forward pass. Validating a recipe needs only the options, and loading tfjs
// for that would slow the start of every command. So models and layers take `tf` and `ops` from here, and index.ts supplies them.

export let tf: typeof Tf;
export let ops: typeof Ops;

export function provideRuntime(tfjs: typeof Tf, circletOps: typeof Ops): void {
  tf = tfjs;
  ops = circletOps;
}
