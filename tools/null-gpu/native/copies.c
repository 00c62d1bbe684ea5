// Copies and memsets. They are the only work that the null GPU really does.
#include <stdlib.h>
#include <string.h>

#include "null-gpu.h"

enum { PAGE_BYTES = 4096 };
static const char ZERO_PAGE[PAGE_BYTES];

// The log holds the first four bytes of each copy, so a test can recognise a buffer that it has filled.
static uint32_t first_word(const void *memory, size_t bytes) {
  uint32_t word = 0;
  memcpy(&word, memory, bytes < sizeof word ? bytes : sizeof word);
  return word;
}

bool is_timing(void) {
  const char *timing = getenv("NULL_GPU_TIMING");
  return timing != NULL && *timing != '\0';
}

// A real GPU copies and fills without the CPU. For timing the host, large buffers are therefore left untouched.
static bool is_skipped(size_t bytes) {
  enum { MIN_SKIPPED_BYTES = 64 << 10 };
  return bytes >= MIN_SKIPPED_BYTES && is_timing();
}

// Writes only the pages that differ. Most tensors are zero, so they take no RAM, and the GPU can be larger than the host.
// A null `from` writes zeros.
static void write_changes(char *to, const char *from, size_t bytes) {
  for (size_t offset = 0; offset < bytes; offset += PAGE_BYTES) {
    size_t length = bytes - offset < PAGE_BYTES ? bytes - offset : PAGE_BYTES;
    const char *source = from == NULL ? ZERO_PAGE : from + offset;
    if (memcmp(to + offset, source, length) != 0) memmove(to + offset, source, length);
  }
}

// The addresses decide the direction, as they do with CUDA's unified addressing, where the device also reaches pinned memory.
bool has_valid_addresses(const Work *work) {
  const void *other = work->kind == COPY ? work->from : work->to;
  return gpu_of_address(work->to) >= 0 || gpu_of_address(other) >= 0 || is_pinned(other);
}

bool is_pageable(const Work *copy) {
  return (gpu_of_address(copy->from) < 0 && !is_pinned(copy->from)) || (gpu_of_address(copy->to) < 0 && !is_pinned(copy->to));
}

void write_memory(const Work *work) {
  if (is_skipped(work->bytes)) return;
  char *to = backing_of(work->to);
  if (work->kind == COPY) write_changes(to, backing_of(work->from), work->bytes);
  else if (work->value == 0) write_changes(to, NULL, work->bytes);
  else for (size_t at = 0; at < work->bytes; at += work->element_size) memcpy(to + at, &work->value, work->element_size);
}

void log_write(const Work *work) {
  int to_gpu = gpu_of_address(work->to);
  if (work->kind == FILL) return log_event("memset", to_gpu < 0 ? current_gpu() : to_gpu, "\"bytes\":%zu", work->bytes);
  int from_gpu = gpu_of_address(work->from);
  if (from_gpu < 0 && to_gpu < 0) from_gpu = current_gpu();
  const char *kind = from_gpu < 0 ? "hostToDevice" : to_gpu < 0 ? "deviceToHost" : "deviceToDevice";
  log_event(kind, to_gpu < 0 ? from_gpu : to_gpu, "\"bytes\":%zu,\"pageable\":%s,\"firstWord\":%u", work->bytes,
            is_pageable(work) ? "true" : "false", first_word(backing_of(work->to), work->bytes));
}

Status cuMemcpyAsync(void *to, const void *from, size_t bytes, Stream *stream) {
  return bytes == 0 ? SUCCESS : submit(stream, (Work){COPY, .to = to, .from = from, .bytes = bytes});
}

#define SAME_AS_COPY __attribute__((alias("cuMemcpyAsync")))
Status cuMemcpyHtoDAsync_v2(void *to, const void *from, size_t bytes, Stream *stream) SAME_AS_COPY;
Status cuMemcpyDtoHAsync_v2(void *to, const void *from, size_t bytes, Stream *stream) SAME_AS_COPY;
Status cuMemcpyDtoDAsync_v2(void *to, const void *from, size_t bytes, Stream *stream) SAME_AS_COPY;

Status cudaMemcpyAsync(void *to, const void *from, size_t bytes, int kind, Stream *stream) {
  return cuMemcpyAsync(to, from, bytes, stream);
}

// A copy without a stream makes the host wait.
static Status blocking_copy(void *to, const void *from, size_t bytes) {
  return cuMemcpyAsync(to, from, bytes, NULL) ?: synchronize(NULL, "copy");
}

Status cuMemcpyHtoD_v2(void *to, const void *from, size_t bytes) { return blocking_copy(to, from, bytes); }
Status cuMemcpyDtoH_v2(void *to, const void *from, size_t bytes) { return blocking_copy(to, from, bytes); }
Status cudaMemcpy(void *to, const void *from, size_t bytes, int kind) { return blocking_copy(to, from, bytes); }

static Status fill(void *address, uint32_t value, uint32_t element_size, size_t count, Stream *stream) {
  Work work = {FILL, .to = address, .bytes = element_size * count, .value = value, .element_size = element_size};
  return count == 0 ? SUCCESS : submit(stream, work);
}

Status cuMemsetD8_v2(void *address, uint8_t value, size_t count) { return fill(address, value, 1, count, NULL); }
Status cuMemsetD32_v2(void *address, uint32_t value, size_t count) { return fill(address, value, 4, count, NULL); }
Status cudaMemset(void *address, int value, size_t count) { return fill(address, (uint8_t)value, 1, count, NULL); }

Status cuMemsetD8Async(void *address, uint8_t value, size_t count, Stream *stream) {
  return fill(address, value, 1, count, stream);
}

Status cuMemsetD32Async(void *address, uint32_t value, size_t count, Stream *stream) {
  return fill(address, value, 4, count, stream);
}

Status cudaMemsetAsync(void *address, int value, size_t count, Stream *stream) {
  return fill(address, (uint8_t)value, 1, count, stream);
}
