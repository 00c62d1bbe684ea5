// Loads and launches kernels. A launch is logged, and computes nothing.
#include <pthread.h>
#include <string.h>

#include "null-gpu.h"

enum { MAX_THREADS_PER_BLOCK = 1024, ACTIVE_BLOCKS_PER_MULTIPROCESSOR = 2 };

// The driver API loads modules, and finds functions in them by name. A CUfunction is its name here.

Status cuModuleLoadData(Handle *module, const void *image) {
  *module = new_handle();
  return SUCCESS;
}

Status cuModuleLoadFatBinary(Handle *module, const void *image) { return cuModuleLoadData(module, image); }

Status cuModuleLoadDataEx(Handle *module, const void *image, unsigned num_options, int *options, void **values) {
  return cuModuleLoadData(module, image);
}

Status cuModuleGetFunction(const char **function, Handle module, const char *name) {
  *function = strdup(name);
  return *function == NULL ? ERROR_OUT_OF_MEMORY : SUCCESS;
}

Status cuFuncGetAttribute(int *value, int attribute, const char *function) {
  enum { ATTRIBUTE_MAX_THREADS_PER_BLOCK = 0 };
  *value = attribute == ATTRIBUTE_MAX_THREADS_PER_BLOCK ? MAX_THREADS_PER_BLOCK : 0;
  return SUCCESS;
}

typedef struct {
  unsigned x, y, z;
} Dim3;

// This is the start of CUlaunchConfig.
typedef struct {
  Dim3 grid, block;
  unsigned shared_bytes;
  Stream *stream;
} Launch;

static Status launch(const char *function, Stream *stream) {
  return injected_error("cuLaunchKernel") ?: submit(stream, (Work){KERNEL, function});
}

Status cuLaunchKernel(const char *function, unsigned grid_x, unsigned grid_y, unsigned grid_z, unsigned block_x,
                      unsigned block_y, unsigned block_z, unsigned shared_bytes, Stream *stream, ...) {
  return launch(function, stream);
}

Status cuLaunchKernelEx(const Launch *configuration, const char *function, ...) {
  return launch(function, configuration->stream);
}

// The runtime API knows a kernel by the address of its host stub. Code from nvcc registers each stub's name when it is loaded.

// TensorFlow registers some tens of thousands of kernels. The table uses open addressing and is never full.
enum { TABLE_SIZE = 1 << 18 };

typedef struct {
  const void *stub;
  const char *name;
} Registration;

static Registration registrations[TABLE_SIZE];
static pthread_mutex_t registrations_lock = PTHREAD_MUTEX_INITIALIZER;

static Registration *slot_of(const void *stub) {
  size_t slot = (uintptr_t)stub / 16 % TABLE_SIZE;
  for (size_t tried = 0; tried < TABLE_SIZE; tried++, slot = (slot + 1) % TABLE_SIZE) {
    if (registrations[slot].stub == NULL || registrations[slot].stub == stub) return &registrations[slot];
  }
  fail("more than %d kernels were registered; raise TABLE_SIZE in kernels.c", TABLE_SIZE);
}

static const char *name_of(const void *stub) {
  pthread_mutex_lock(&registrations_lock);
  const char *name = slot_of(stub)->name;
  pthread_mutex_unlock(&registrations_lock);
  return name == NULL ? "unregistered" : name;
}

Handle __cudaRegisterFatBinary(const void *image) { return new_handle(); }

void __cudaRegisterFunction(Handle module, const void *stub, const char *device_function, const char *name, ...) {
  pthread_mutex_lock(&registrations_lock);
  *slot_of(stub) = (Registration){stub, name};
  pthread_mutex_unlock(&registrations_lock);
}

Status cudaGetFuncBySymbol(const char **function, const void *stub) {
  *function = name_of(stub);
  return SUCCESS;
}

Status cudaLaunchKernel(const void *stub, Dim3 grid, Dim3 block, void **arguments, size_t shared_bytes, Stream *stream) {
  return launch(name_of(stub), stream);
}

// nvcc turns `kernel<<<…>>>()` into a push of the configuration, and a stub that pops it for cudaLaunchKernel.

static _Thread_local Stream *pushed_stream;

Status __cudaPushCallConfiguration(Dim3 grid, Dim3 block, size_t shared_bytes, Stream *stream) {
  pushed_stream = stream;
  return SUCCESS;
}

Status __cudaPopCallConfiguration(Dim3 *grid, Dim3 *block, size_t *shared_bytes, Stream **stream) {
  *stream = pushed_stream;
  return SUCCESS;
}

// This is the start of cudaFuncAttributes.
typedef struct {
  size_t shared_bytes, constant_bytes, local_bytes;
  int max_threads_per_block, num_registers, ptx_version, binary_version, cache_mode, max_dynamic_shared_bytes;
} FunctionAttributes;

Status cudaFuncGetAttributes(FunctionAttributes *attributes, const void *stub) {
  int architecture = 10 * capability_major() + capability_minor();
  *attributes = (FunctionAttributes){.max_threads_per_block = MAX_THREADS_PER_BLOCK,
                                     .num_registers = 32,
                                     .ptx_version = architecture,
                                     .binary_version = architecture};
  return SUCCESS;
}

// TensorFlow sizes its grids by the occupancy, so it must not be zero.

Status cuOccupancyMaxActiveBlocksPerMultiprocessor(int *blocks, ...) {
  *blocks = ACTIVE_BLOCKS_PER_MULTIPROCESSOR;
  return SUCCESS;
}

#define SAME_AS_OCCUPANCY __attribute__((alias("cuOccupancyMaxActiveBlocksPerMultiprocessor")))
Status cuOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int *blocks, ...) SAME_AS_OCCUPANCY;
Status cudaOccupancyMaxActiveBlocksPerMultiprocessor(int *blocks, ...) SAME_AS_OCCUPANCY;
Status cudaOccupancyMaxActiveBlocksPerMultiprocessorWithFlags(int *blocks, ...) SAME_AS_OCCUPANCY;
