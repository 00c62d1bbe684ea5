// What the files of the null GPU share. The null GPU declares CUDA's types itself, so it builds without NVIDIA's headers.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// A CUresult, a cudaError_t, a cublasStatus_t or a cudnnStatus_t. Zero means success in all four.
typedef int Status;

// The driver and the runtime give these errors the same numbers.
enum {
  SUCCESS = 0,
  ERROR_INVALID_VALUE = 1,
  ERROR_OUT_OF_MEMORY = 2,
  ERROR_NO_DEVICE = 100,
  ERROR_INVALID_DEVICE = 101,
};

// A context, stream, event, module or descriptor. Callers only pass it back.
typedef void *Handle;

// machine.c: the simulated host. An "index" numbers its GPUs as nvidia-smi does, in the order of the PCI bus.

enum { MAX_GPUS = 16, TEXT_SIZE = 64 };

#define GPU_NAME "Null GPU"

int gpu_count(void);
int gpu_pci_bus(int index);
size_t gpu_total_bytes(int index);
// Returns the memory that other programs, such as a desktop, leave free.
size_t gpu_free_bytes(int index);
void gpu_uuid_bytes(int index, uint8_t uuid[16]);
void gpu_uuid_text(int index, char text[TEXT_SIZE]);
int capability_major(void);
int capability_minor(void);
const char *driver_version(void);
// Returns the newest CUDA that the driver supports, as 1000 * major + 10 * minor.
int driver_cuda_version(void);
int integer_setting(const char *variable, int fallback);

// visible-devices.c: the GPUs of this process. An "ordinal" numbers them as CUDA does.

int visible_count(void);
// Returns -1 for an ordinal that names no GPU.
int index_of_ordinal(int ordinal);
// Returns -1 for a GPU that is hidden.
int ordinal_of_index(int index);

// context.c

Handle new_handle(void);
// Returns the index of the GPU on which the calling thread works.
int current_gpu(void);

// log.c

// Appends one JSON object to this process's log. `fields` is a printf format for what follows "kind" and "gpu".
void log_event(const char *kind, int gpu, const char *fields, ...) __attribute__((format(printf, 3, 4)));
void log_launch(const char *kernel);
// Ends the process with a message. It is for calls that the null GPU could only answer wrongly.
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

// memory.c

// Returns the index of the GPU that holds an address, or -1 for an address of the host.
int gpu_of_address(const void *address);
// Returns where the bytes of a device or host address really are.
void *backing_of(const void *address);
bool is_pinned(const void *address);
