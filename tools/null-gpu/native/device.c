// Answers how many GPUs there are and what they are like. Apart from its name and capability, each has an H100's limits.
#include <stdio.h>

#include "null-gpu.h"

// These are the values of CUdevice_attribute that TensorFlow needs. cudaDeviceAttr has the same numbers.
enum {
  MAX_THREADS_PER_BLOCK = 1,
  MAX_BLOCK_DIM_X = 2,
  MAX_BLOCK_DIM_Y = 3,
  MAX_BLOCK_DIM_Z = 4,
  MAX_GRID_DIM_X = 5,
  MAX_GRID_DIM_Y = 6,
  MAX_GRID_DIM_Z = 7,
  MAX_SHARED_MEMORY_PER_BLOCK = 8,
  WARP_SIZE = 10,
  MAX_REGISTERS_PER_BLOCK = 12,
  CLOCK_RATE = 13,
  MULTIPROCESSOR_COUNT = 16,
  PCI_BUS_ID = 33,
  MEMORY_CLOCK_RATE = 36,
  GLOBAL_MEMORY_BUS_WIDTH = 37,
  L2_CACHE_SIZE = 38,
  MAX_THREADS_PER_MULTIPROCESSOR = 39,
  COMPUTE_CAPABILITY_MAJOR = 75,
  COMPUTE_CAPABILITY_MINOR = 76,
  MAX_SHARED_MEMORY_PER_MULTIPROCESSOR = 81,
  MAX_REGISTERS_PER_MULTIPROCESSOR = 82,
  MAX_SHARED_MEMORY_PER_BLOCK_OPTIN = 97,
  VIRTUAL_MEMORY_MANAGEMENT_SUPPORTED = 102,
};

static int attribute_of(int attribute, int index) {
  switch (attribute) {
    case MAX_THREADS_PER_BLOCK:
    case MAX_BLOCK_DIM_X:
    case MAX_BLOCK_DIM_Y: return 1024;
    case MAX_BLOCK_DIM_Z: return 64;
    case MAX_GRID_DIM_X: return INT32_MAX;
    case MAX_GRID_DIM_Y:
    case MAX_GRID_DIM_Z: return 65535;
    case MAX_SHARED_MEMORY_PER_BLOCK: return 48 << 10;
    case MAX_SHARED_MEMORY_PER_BLOCK_OPTIN: return 227 << 10;
    case MAX_SHARED_MEMORY_PER_MULTIPROCESSOR: return 228 << 10;
    case WARP_SIZE: return 32;
    case MAX_REGISTERS_PER_BLOCK:
    case MAX_REGISTERS_PER_MULTIPROCESSOR: return 65536;
    case CLOCK_RATE: return 1980000;  // kHz
    case MEMORY_CLOCK_RATE: return 2619000;  // kHz
    case GLOBAL_MEMORY_BUS_WIDTH: return 5120;
    case L2_CACHE_SIZE: return 50 << 20;
    case MULTIPROCESSOR_COUNT: return 132;
    case MAX_THREADS_PER_MULTIPROCESSOR: return 2048;
    case VIRTUAL_MEMORY_MANAGEMENT_SUPPORTED: return true;
    case PCI_BUS_ID: return gpu_pci_bus(index);
    case COMPUTE_CAPABILITY_MAJOR: return capability_major();
    case COMPUTE_CAPABILITY_MINOR: return capability_minor();
    default: return 0;
  }
}

// Declares `index` as the GPU that an ordinal names, or returns CUDA's error from the calling function.
#define REQUIRE_GPU(index, ordinal)      \
  int index = index_of_ordinal(ordinal); \
  if (index < 0) return ERROR_INVALID_DEVICE

// The driver API.

Status cuInit(unsigned flags) {
  Status error = integer_setting("NULL_GPU_INIT_ERROR", SUCCESS);
  if (error != SUCCESS) return error;
  return visible_count() == 0 ? ERROR_NO_DEVICE : SUCCESS;
}

Status cuDriverGetVersion(int *version) {
  *version = driver_cuda_version();
  return SUCCESS;
}

Status cuDeviceGetCount(int *count) {
  Status status = cuInit(0);
  *count = status == SUCCESS ? visible_count() : 0;
  return status;
}

// A CUdevice is its ordinal.
Status cuDeviceGet(int *device, int ordinal) {
  REQUIRE_GPU(index, ordinal);
  *device = ordinal;
  return SUCCESS;
}

Status cuDeviceGetName(char *name, int size, int ordinal) {
  REQUIRE_GPU(index, ordinal);
  snprintf(name, (size_t)size, GPU_NAME);
  return SUCCESS;
}

Status cuDeviceGetUuid(uint8_t uuid[16], int ordinal) {
  REQUIRE_GPU(index, ordinal);
  gpu_uuid_bytes(index, uuid);
  return SUCCESS;
}

Status cuDeviceGetUuid_v2(uint8_t uuid[16], int ordinal) { return cuDeviceGetUuid(uuid, ordinal); }

Status cuDeviceGetPCIBusId(char *id, int size, int ordinal) {
  REQUIRE_GPU(index, ordinal);
  snprintf(id, (size_t)size, "0000:%02X:00.0", gpu_pci_bus(index));
  return SUCCESS;
}

Status cuDeviceTotalMem_v2(size_t *bytes, int ordinal) {
  REQUIRE_GPU(index, ordinal);
  *bytes = gpu_total_bytes(index);
  return SUCCESS;
}

Status cuDeviceGetAttribute(int *value, int attribute, int ordinal) {
  REQUIRE_GPU(index, ordinal);
  *value = attribute_of(attribute, index);
  return SUCCESS;
}

Status cuDeviceCanAccessPeer(int *can_access, int ordinal, int peer) {
  *can_access = 0;
  return SUCCESS;
}

// The runtime API.

// This is the layout of CUDA 12's cudaDeviceProp. The fields that TensorFlow does not read are padding here.
typedef struct {
  char name[256];
  uint8_t uuid[16];
  char padding_1[16];
  size_t total_memory, shared_memory_per_block;
  int registers_per_block, warp_size;
  size_t memory_pitch;
  int max_threads_per_block, max_block_dim[3], max_grid_dim[3], clock_rate;
  size_t constant_memory;
  int major, minor;
  char padding_2[20];
  int multiprocessor_count;
  char padding_3[192];
  int pci_bus;
  char padding_4[20];
  int memory_clock_rate, memory_bus_width, l2_cache_size, persisting_l2_cache_size, max_threads_per_multiprocessor;
  char padding_5[12];
  size_t shared_memory_per_multiprocessor;
  int registers_per_multiprocessor;
  char padding_6[380];
} DeviceProperties;
_Static_assert(sizeof(DeviceProperties) == 1032, "cudaDeviceProp has 1032 bytes in CUDA 12");

Status cudaGetDeviceProperties_v2(DeviceProperties *properties, int ordinal) {
  REQUIRE_GPU(index, ordinal);
#define OF(attribute) attribute_of(attribute, index)
  *properties = (DeviceProperties){
      .name = GPU_NAME,
      .total_memory = gpu_total_bytes(index),
      .shared_memory_per_block = (size_t)OF(MAX_SHARED_MEMORY_PER_BLOCK),
      .registers_per_block = OF(MAX_REGISTERS_PER_BLOCK),
      .warp_size = OF(WARP_SIZE),
      .max_threads_per_block = OF(MAX_THREADS_PER_BLOCK),
      .max_block_dim = {OF(MAX_BLOCK_DIM_X), OF(MAX_BLOCK_DIM_Y), OF(MAX_BLOCK_DIM_Z)},
      .max_grid_dim = {OF(MAX_GRID_DIM_X), OF(MAX_GRID_DIM_Y), OF(MAX_GRID_DIM_Z)},
      .clock_rate = OF(CLOCK_RATE),
      .major = OF(COMPUTE_CAPABILITY_MAJOR),
      .minor = OF(COMPUTE_CAPABILITY_MINOR),
      .multiprocessor_count = OF(MULTIPROCESSOR_COUNT),
      .pci_bus = OF(PCI_BUS_ID),
      .memory_clock_rate = OF(MEMORY_CLOCK_RATE),
      .memory_bus_width = OF(GLOBAL_MEMORY_BUS_WIDTH),
      .l2_cache_size = OF(L2_CACHE_SIZE),
      .max_threads_per_multiprocessor = OF(MAX_THREADS_PER_MULTIPROCESSOR),
      .shared_memory_per_multiprocessor = (size_t)OF(MAX_SHARED_MEMORY_PER_MULTIPROCESSOR),
      .registers_per_multiprocessor = OF(MAX_REGISTERS_PER_MULTIPROCESSOR),
  };
#undef OF
  gpu_uuid_bytes(index, properties->uuid);
  return SUCCESS;
}

Status cudaGetDeviceProperties(DeviceProperties *properties, int ordinal) {
  return cudaGetDeviceProperties_v2(properties, ordinal);
}

Status cudaGetDeviceCount(int *count) { return cuDeviceGetCount(count); }
Status cudaDriverGetVersion(int *version) { return cuDriverGetVersion(version); }

Status cudaDeviceGetAttribute(int *value, int attribute, int ordinal) {
  return cuDeviceGetAttribute(value, attribute, ordinal);
}

Status cudaRuntimeGetVersion(int *version) {
  *version = 12090;
  return SUCCESS;
}
