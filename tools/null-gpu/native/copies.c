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

// A real GPU copies and fills without the CPU. For timing the host, large buffers are therefore left untouched.
static bool is_skipped(size_t bytes) {
  enum { MIN_SKIPPED_BYTES = 64 << 10 };
  if (bytes < MIN_SKIPPED_BYTES) return false;
  const char *timing = getenv("NULL_GPU_TIMING");
  return timing != NULL && *timing != '\0';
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

// The addresses decide the direction, as they do with CUDA's unified addressing.
static Status copy(void *to, const void *from, size_t bytes) {
  if (bytes == 0) return SUCCESS;
  int to_gpu = gpu_of_address(to);
  int from_gpu = gpu_of_address(from);
  if (to_gpu < 0 && from_gpu < 0) return ERROR_INVALID_VALUE;
  if (!is_skipped(bytes)) write_changes(backing_of(to), backing_of(from), bytes);

  const char *kind = from_gpu < 0 ? "hostToDevice" : to_gpu < 0 ? "deviceToHost" : "deviceToDevice";
  bool pageable = (from_gpu < 0 && !is_pinned(from)) || (to_gpu < 0 && !is_pinned(to));
  log_event(kind, to_gpu < 0 ? from_gpu : to_gpu, "\"bytes\":%zu,\"pageable\":%s,\"firstWord\":%u", bytes,
            pageable ? "true" : "false", first_word(backing_of(to), bytes));
  return SUCCESS;
}

// A copy without a stream makes the host wait for a real GPU.
static Status blocking_copy(void *to, const void *from, size_t bytes) {
  log_event("sync", current_gpu(), "\"scope\":\"copy\"");
  return copy(to, from, bytes);
}

Status cuMemcpyAsync(void *to, const void *from, size_t bytes, Handle stream) { return copy(to, from, bytes); }
Status cuMemcpyHtoDAsync_v2(void *to, const void *from, size_t bytes, Handle stream) { return copy(to, from, bytes); }
Status cuMemcpyDtoHAsync_v2(void *to, const void *from, size_t bytes, Handle stream) { return copy(to, from, bytes); }
Status cuMemcpyDtoDAsync_v2(void *to, const void *from, size_t bytes, Handle stream) { return copy(to, from, bytes); }
Status cuMemcpyHtoD_v2(void *to, const void *from, size_t bytes) { return blocking_copy(to, from, bytes); }
Status cuMemcpyDtoH_v2(void *to, const void *from, size_t bytes) { return blocking_copy(to, from, bytes); }
Status cudaMemcpy(void *to, const void *from, size_t bytes, int kind) { return blocking_copy(to, from, bytes); }

Status cudaMemcpyAsync(void *to, const void *from, size_t bytes, int kind, Handle stream) {
  return copy(to, from, bytes);
}

// Fills `count` elements with the lowest `element_size` bytes of `value`.
static Status fill(void *address, uint32_t value, size_t element_size, size_t count) {
  if (count == 0) return SUCCESS;
  int gpu = gpu_of_address(address);
  if (gpu < 0 && !is_pinned(address)) return ERROR_INVALID_VALUE;
  log_event("memset", gpu < 0 ? current_gpu() : gpu, "\"bytes\":%zu", element_size * count);
  if (is_skipped(element_size * count)) return SUCCESS;
  if (value == 0) {
    write_changes(backing_of(address), NULL, element_size * count);
  } else if (element_size == 1) {
    memset(backing_of(address), (int)value, element_size * count);
  } else {
    uint32_t *words = backing_of(address);
    for (size_t i = 0; i < count; i++) words[i] = value;
  }
  return SUCCESS;
}

Status cuMemsetD8_v2(void *address, uint8_t value, size_t count) { return fill(address, value, 1, count); }
Status cuMemsetD32_v2(void *address, uint32_t value, size_t count) { return fill(address, value, 4, count); }
Status cudaMemset(void *address, int value, size_t count) { return fill(address, (uint8_t)value, 1, count); }

Status cuMemsetD8Async(void *address, uint8_t value, size_t count, Handle stream) {
  return cuMemsetD8_v2(address, value, count);
}

Status cuMemsetD32Async(void *address, uint32_t value, size_t count, Handle stream) {
  return cuMemsetD32_v2(address, value, count);
}

Status cudaMemsetAsync(void *address, int value, size_t count, Handle stream) {
  return cudaMemset(address, value, count);
}
