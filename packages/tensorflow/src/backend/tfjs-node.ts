import { createRequire } from 'node:module';
import type { KernelBackend } from './backend-contract.ts';

/** tfjs-node's backend class: it takes its native binding as an argument, which is how ours gets in. */
export type KernelBackendClass = new (binding: object, packageName: string) => KernelBackend;

/**
 * Registers tfjs-node-gpu's kernels for the backend name `tensorflow` and returns its backend class. Only these two files
 * are loaded: the package's index would look for its native add-on, which is not there.
 */
export function loadTfjsNode(): KernelBackendClass {
  restoreRemovedUtilFunctions();
  const require = createRequire(import.meta.url);
  require('@tensorflow/tfjs-node-gpu/dist/register_all_kernels.js');
  const file = require('@tensorflow/tfjs-node-gpu/dist/nodejs_kernel_backend.js') as {
    NodeJSKernelBackend: KernelBackendClass;
  };
  return file.NodeJSKernelBackend;
}

/**
 * Replaces three functions of `node:util` that the kernels of tfjs-node 4.22.0 (its last release) call: Node 22 warns of them
 * on the user's terminal, Node 23 removed them. The same in meaning. Must run before those kernels load.
 */
function restoreRemovedUtilFunctions(): void {
  const util = createRequire(import.meta.url)('node:util') as Record<string, unknown>;
  util['isNullOrUndefined'] = (value: unknown): boolean => value === null || value === undefined;
  util['isArray'] = (value: unknown): boolean => Array.isArray(value);
  util['isString'] = (value: unknown): boolean => typeof value === 'string';
}
