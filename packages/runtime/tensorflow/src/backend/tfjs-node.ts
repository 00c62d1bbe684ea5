import { createRequire } from 'node:module';
import type { KernelBackend } from './backend-contract.ts';

/** tfjs-node's backend class. It takes its native binding as an argument, so it can be given ours. */
export type KernelBackendClass = new (binding: object, packageName: string) => KernelBackend;

/**
 * Registers tfjs-node-gpu's kernels under the backend name `tensorflow`, and returns its backend class. It loads only
 * two files of that package, because the index would look for the native add-on, which is not built.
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
 * Restores three functions of `node:util` that the kernels of tfjs-node 4.22.0, its last release, call. Node
 * no longer has them. This must run before those kernels load.
 */
function restoreRemovedUtilFunctions(): void {
  const util = createRequire(import.meta.url)('node:util') as Record<string, unknown>;
  util['isNullOrUndefined'] = (value: unknown): boolean => value === null || value === undefined;
  util['isArray'] = (value: unknown): boolean => Array.isArray(value);
  util['isString'] = (value: unknown): boolean => typeof value === 'string';
}
