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
  ERROR_NOT_READY = 600,
};

// A context, module or descriptor. Callers only pass it back.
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
double number_setting(const char *variable, double fallback);
// Returns the error with which NULL_GPU_FAILING_CALL makes a function fail, or SUCCESS.
Status injected_error(const char *function);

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

// streams.c

typedef struct Stream Stream;
typedef struct Graph Graph;

// What a stream can be given, and a node of a graph can hold. A call of cuDNN or cuBLAS counts as a kernel.
typedef struct {
  enum { NOTHING, KERNEL, COPY, FILL, GRAPH } kind;
  const char *name;
  void *to;
  const void *from;
  size_t bytes;
  // A fill repeats the lowest `element_size` bytes of `value`.
  uint32_t value, element_size;
  Graph *graph;
} Work;

// Queues work, or records it if the stream is being captured. A null stream is the default stream.
Status submit(Stream *stream, Work work);
// Makes the host wait until a stream has finished its work.
Status synchronize(Stream *stream, const char *scope);

// graphs.c

Graph *new_graph(void);
Handle add_node(Graph *graph, Work work);
// Calls `visit` for each node in the order of their creation, and returns the sum of its results.
int sum_over_nodes(const Graph *graph, int (*visit)(const Work *));

// copies.c

// Returns whether CUDA would accept the addresses of a copy or a fill.
bool has_valid_addresses(const Work *work);
void write_memory(const Work *work);
bool is_pageable(const Work *copy);
void log_write(const Work *work);
// Returns whether the host is being timed, which NULL_GPU_TIMING says.
bool is_timing(void);

// late-copies.c

bool is_late_copy(const Work *work);
// Holds back a copy that `write_memory` has just done, until the host has seen its end.
void begin_late_copy(const Work *work, uint64_t number);
// Ends the copies up to this number. It returns SUCCESS.
Status host_has_seen(uint64_t latest);
// Ends the earlier copies of the same host memory, because a stream that is done with them orders this work after them.
void end_copies_before(const Work *work, uint64_t latest);

// cublas-cudnn.c

// Queues a product on the stream of a cuBLAS or cuDNN handle.
Status launch_product(Stream **library, const char *name);

// log.c

bool is_logging(void);
// Appends one JSON object to this process's log. `fields` is a printf format for what follows "kind", "gpu" and "us".
void log_event(const char *kind, int gpu, const char *fields, ...) __attribute__((format(printf, 3, 4)));
// Ends the process with a message. It is for calls that the null GPU could only answer wrongly.
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

// memory.c

// Returns the index of the GPU that holds an address, or -1 for an address of the host.
int gpu_of_address(const void *address);
// Returns where the bytes of a device or host address really are.
void *backing_of(const void *address);
bool is_pinned(const void *address);
