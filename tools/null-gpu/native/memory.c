// Allocates device memory and pinned host memory.
//
// Device memory is host memory whose address carries the GPU's index plus one in its top byte. No x86-64 process can read such
// an address, so host code that touches device memory crashes, as it does on a real GPU. Only copies remove the tag.
//
// New memory is zero, and large blocks take RAM only where they are written. Kernels write nothing, so their outputs are zero.
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "null-gpu.h"

enum {
  TAG_SHIFT = 56,
  // CUDA aligns allocations to this many bytes. A block starts with a header of the same size, which holds the block's size.
  ALIGNMENT = 256,
  // Smaller blocks come from malloc, because a process may have only some 65,000 mappings.
  MIN_MAPPED_BYTES = 64 << 10,
  // The peak of device memory is logged whenever it has grown by this much.
  PEAK_STEP_BYTES = 32 << 20,
};

int gpu_of_address(const void *address) { return (int)((uintptr_t)address >> TAG_SHIFT) - 1; }
void *backing_of(const void *address) { return (void *)((uintptr_t)address & (((uintptr_t)1 << TAG_SHIFT) - 1)); }

static void *allocate_zeros(size_t bytes) {
  void *block;
  if (bytes < MIN_MAPPED_BYTES) {
    if (posix_memalign(&block, ALIGNMENT, ALIGNMENT + bytes) != 0) return NULL;
    memset(block, 0, ALIGNMENT + bytes);
  } else {
    block = mmap(NULL, ALIGNMENT + bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (block == MAP_FAILED) return NULL;
  }
  *(size_t *)block = bytes;
  return (char *)block + ALIGNMENT;
}

// Returns how many bytes it has freed.
static size_t release(void *memory) {
  void *block = (char *)memory - ALIGNMENT;
  size_t bytes = *(size_t *)block;
  if (bytes < MIN_MAPPED_BYTES) free(block);
  else munmap(block, ALIGNMENT + bytes);
  return bytes;
}

// Device memory.

static atomic_size_t used_bytes[MAX_GPUS], logged_peak_bytes[MAX_GPUS];

Status cuMemAlloc_v2(void **address, size_t bytes) {
  int gpu = current_gpu();
  if (gpu < 0) return ERROR_NO_DEVICE;
  size_t hidden_bytes = (size_t)integer_setting("NULL_GPU_HIDDEN_MIB", 0) << 20;
  void *memory = hidden_bytes + used_bytes[gpu] + bytes > gpu_free_bytes(gpu) ? NULL : allocate_zeros(bytes);
  if (memory == NULL) return ERROR_OUT_OF_MEMORY;
  size_t used = used_bytes[gpu] += bytes;
  if (used >= logged_peak_bytes[gpu] + PEAK_STEP_BYTES) log_event("peak", gpu, "\"bytes\":%zu", logged_peak_bytes[gpu] = used);
  *address = (void *)((uintptr_t)memory | (uintptr_t)(gpu + 1) << TAG_SHIFT);
  return SUCCESS;
}

// Addresses take none of the GPU's capacity. They hold the bytes here, so that mapping memory to them has nothing to do.
Status cuMemAddressReserve(void **address, size_t bytes, size_t alignment, void *hint, unsigned long long flags) {
  int gpu = current_gpu();
  if (gpu < 0) return ERROR_NO_DEVICE;
  void *memory = allocate_zeros(bytes);
  if (memory == NULL) return ERROR_OUT_OF_MEMORY;
  *address = (void *)((uintptr_t)memory | (uintptr_t)(gpu + 1) << TAG_SHIFT);
  return SUCCESS;
}

Status cuMemAddressFree(void *address, size_t bytes) {
  release(backing_of(address));
  return SUCCESS;
}

// XLA finds its constants as a module's global variables. Their sizes are unknown here, so each gets more than it needs.
Status cuModuleGetGlobal_v2(void **address, size_t *bytes, Handle module, const char *name) {
  enum { GLOBAL_BYTES = 1 << 24 };
  if (bytes != NULL) *bytes = GLOBAL_BYTES;
  return cuMemAddressReserve(address, GLOBAL_BYTES, 0, NULL, 0);
}

Status cuMemFree_v2(void *address) {
  if (address == NULL) return SUCCESS;
  int gpu = gpu_of_address(address);
  if (gpu < 0) return ERROR_INVALID_VALUE;
  used_bytes[gpu] -= release(backing_of(address));
  return SUCCESS;
}

// The handle of physical memory is an ordinary allocation, which only takes the capacity.
Status cuMemCreate(void **handle, size_t bytes, const void *properties, unsigned long long flags) { return cuMemAlloc_v2(handle, bytes); }
Status cuMemRelease(void *handle) { return cuMemFree_v2(handle); }

Status cuMemGetAllocationGranularity(size_t *bytes, const void *properties, int option) {
  *bytes = 2 << 20;
  return SUCCESS;
}

Status cudaMalloc(void **address, size_t bytes) { return cuMemAlloc_v2(address, bytes); }
Status cudaFree(void *address) { return cuMemFree_v2(address); }

Status cuMemGetInfo_v2(size_t *free_bytes, size_t *total_bytes) {
  int gpu = current_gpu();
  if (gpu < 0) return ERROR_NO_DEVICE;
  *free_bytes = gpu_free_bytes(gpu) - used_bytes[gpu];
  *total_bytes = gpu_total_bytes(gpu);
  return SUCCESS;
}

// Pinned host memory. A real GPU copies it asynchronously and faster, so the log says which copies use it.

typedef struct PinnedRange {
  const char *start;
  size_t bytes;
  struct PinnedRange *next;
} PinnedRange;

static PinnedRange *pinned_ranges;
static pthread_mutex_t pinned_lock = PTHREAD_MUTEX_INITIALIZER;

bool is_pinned(const void *address) {
  pthread_mutex_lock(&pinned_lock);
  const PinnedRange *range = pinned_ranges;
  while (range != NULL && (uintptr_t)address - (uintptr_t)range->start >= range->bytes) range = range->next;
  pthread_mutex_unlock(&pinned_lock);
  return range != NULL;
}

Status cuMemHostRegister_v2(void *address, size_t bytes, unsigned flags) {
  PinnedRange *range = malloc(sizeof *range);
  if (range == NULL) return ERROR_OUT_OF_MEMORY;
  pthread_mutex_lock(&pinned_lock);
  *range = (PinnedRange){address, bytes, pinned_ranges};
  pinned_ranges = range;
  pthread_mutex_unlock(&pinned_lock);
  return SUCCESS;
}

Status cuMemHostUnregister(void *address) {
  // CUDA waits for the device here, so no copy is left that would use the memory later.
  host_has_seen(UINT64_MAX);
  pthread_mutex_lock(&pinned_lock);
  PinnedRange **link = &pinned_ranges;
  while (*link != NULL && (*link)->start != address) link = &(*link)->next;
  PinnedRange *range = *link;
  if (range != NULL) *link = range->next;
  pthread_mutex_unlock(&pinned_lock);
  if (range == NULL) return ERROR_INVALID_VALUE;
  free(range);
  return SUCCESS;
}

Status cuMemHostAlloc(void **address, size_t bytes, unsigned flags) {
  *address = allocate_zeros(bytes);
  return *address == NULL ? ERROR_OUT_OF_MEMORY : cuMemHostRegister_v2(*address, bytes, 0);
}

Status cuMemFreeHost(void *address) {
  Status status = cuMemHostUnregister(address);
  if (status == SUCCESS) release(address);
  return status;
}

Status cuMemHostGetDevicePointer_v2(void **device_address, void *address, unsigned flags) {
  *device_address = address;
  return SUCCESS;
}

Status cuPointerGetAttribute(int *value, int attribute, const void *address) {
  enum { ATTRIBUTE_MEMORY_TYPE = 2, ATTRIBUTE_IS_MANAGED = 8, ATTRIBUTE_DEVICE_ORDINAL = 9, ATTRIBUTE_ALLOWED_HANDLE_TYPES = 14 };
  enum { TYPE_HOST = 1, TYPE_DEVICE = 2, HANDLE_TYPE_NONE = 0 };
  int gpu = gpu_of_address(address);
  if (gpu < 0 && !is_pinned(address)) return ERROR_INVALID_VALUE;
  if (attribute == ATTRIBUTE_MEMORY_TYPE) *value = gpu < 0 ? TYPE_HOST : TYPE_DEVICE;
  // CUDA documents a boolean here, and callers pass a variable of one byte or a zeroed integer.
  else if (attribute == ATTRIBUTE_IS_MANAGED) *(bool *)value = false;
  else if (attribute == ATTRIBUTE_DEVICE_ORDINAL) *value = ordinal_of_index(gpu < 0 ? current_gpu() : gpu);
  else if (attribute == ATTRIBUTE_ALLOWED_HANDLE_TYPES) *value = HANDLE_TYPE_NONE;
  else fail("cuPointerGetAttribute(%d) is not implemented; add it to native/memory.c", attribute);
  return SUCCESS;
}
