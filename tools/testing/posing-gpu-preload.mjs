// Node loads this file into every process of a test (posing-gpu.ts). A process that was given a GPU then finds its CPU listed as one.
import { writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';

const { folder, capability, faults } = JSON.parse(process.env.POSING_GPU);
const gpu = process.env.CUDA_VISIBLE_DEVICES ?? '';

/** This hook of Node's module loader plants the faults, and leaves a file for each one whose code it has found. */
function load(url, context, nextLoad) {
  const loaded = nextLoad(url, context);
  if (loaded.format !== 'module') return loaded;
  // A worker measures its device's peak speed, and a CPU would need minutes for a GPU's matrices.
  let source = Buffer.from(loaded.source).toString().replace('isGpu ? ON_GPU : ON_CPU', '{ side: 64, chain: 1 }');
  for (const [index, { code, replacement }] of faults.entries()) {
    if (!new RegExp(code).test(source)) continue;
    source = source.replace(new RegExp(code), replacement);
    writeFileSync(join(folder, `planted-${index}`), '');
  }
  return { ...loaded, source };
}

const COMPUTE_CAPABILITY_MAJOR = 75;

/** CUDA's functions write their result into their first argument, and return 0 for success. */
const CUDA = {
  cuDriverGetVersion: (result) => void (result[0] = 13_000),
  cuDeviceGetAttribute: (result, attribute) =>
    void (result[0] = attribute === COMPUTE_CAPABILITY_MAJOR ? capability : 0),
  cudnnGetVersion: () => 91_002,
};

const TENSORFLOW = {
  TF_DeviceListType: () => 'GPU',
  TF_DeviceListMemoryBytes: () => 2 ** 36,
};

if (isMainThread && /^\d/.test(gpu)) {
  registerHooks({ load });
  process.env.CIRCLET_COPY_HOST_VIEWS = '1';
  // `require` would give a copy of the object that the TensorFlow package imports.
  const { default: koffi } = await import('koffi');
  const loadLibrary = koffi.load;
  koffi.load = (path, ...options) => {
    if (path?.startsWith('libcud'))
      return {
        func:
          (name) =>
          (...args) =>
            CUDA[name]?.(...args) ?? 0,
      };
    const library = loadLibrary(path, ...options);
    if (!path?.includes('libtensorflow_cc')) return library;
    return { func: (name, ...types) => TENSORFLOW[name] ?? library.func(name, ...types) };
  };
}
