// Copies a number to the GPU and back without TensorFlow, and prints what the host reads before and after it has waited.
// With the argument `overwrite`, it changes the upload's buffer too early.
import koffi from 'koffi';

const cuda = koffi.load('libcuda.so.1');
const made = (declaration, ...args) => {
  const result = [null];
  cuda.func(declaration)(result, ...args);
  return result[0];
};
cuda.func('int cuInit(unsigned int flags)')(0);
const context = made('int cuDevicePrimaryCtxRetain(_Out_ void **context, int device)', 0);
cuda.func('int cuCtxSetCurrent(void *context)')(context);
const device = made('int cuMemAlloc_v2(_Out_ void **address, size_t bytes)', 4);
const pinned = () => made('int cuMemHostAlloc(_Out_ void **address, size_t bytes, unsigned int flags)', 4, 0);
const [source, destination] = [pinned(), pinned()];
const event = made('int cuEventCreate(_Out_ void **event, unsigned int flags)', 0);
const copy = cuda.func('int cuMemcpyAsync(void *to, void *from, size_t bytes, void *stream)');

koffi.encode(source, 'float', 7);
copy(device, source, 4, null);
if (process.argv[2] === 'overwrite') koffi.encode(source, 'float', 8);
copy(destination, device, 4, null);
// The stream orders these two copies after the download, so they need no wait.
copy(device, destination, 4, null);
copy(destination, device, 4, null);
cuda.func('int cuEventRecord(void *event, void *stream)')(event, null);
const early = koffi.decode(destination, 'float');
cuda.func('int cuEventQuery(void *event)')(event);
console.log(`${early} ${koffi.decode(destination, 'float')}`);
