// Keeps the context of each visible GPU.
#include <stdatomic.h>

#include "null-gpu.h"

// Each visible GPU has one context, which is the address of its element here.
static char contexts[MAX_GPUS];
static _Thread_local char *current_context;

static int current_ordinal(void) { return current_context == NULL ? 0 : (int)(current_context - contexts); }
int current_gpu(void) { return index_of_ordinal(current_ordinal()); }

// Handles are distinct and not null. Nothing is stored behind them.
Handle new_handle(void) {
  static atomic_uintptr_t next = 0x1000;
  return (Handle)atomic_fetch_add(&next, 16);
}

Status cuDevicePrimaryCtxRetain(Handle *context, int ordinal) {
  int index = index_of_ordinal(ordinal);
  if (index < 0) return ERROR_INVALID_DEVICE;
  if (index == integer_setting("NULL_GPU_FULL", -1)) return ERROR_OUT_OF_MEMORY;
  *context = &contexts[ordinal];
  log_event("context", index, "\"ordinal\":%d", ordinal);
  return SUCCESS;
}

Status cuDevicePrimaryCtxGetState(int ordinal, unsigned *flags, int *is_active) {
  *flags = 0;
  *is_active = 0;
  return SUCCESS;
}

Status cuCtxSetCurrent(Handle context) {
  current_context = context;
  return SUCCESS;
}

Status cuCtxGetCurrent(Handle *context) {
  *context = current_context;
  return SUCCESS;
}

Status cuCtxGetDevice(int *ordinal) {
  *ordinal = current_ordinal();
  return SUCCESS;
}

Status cudaGetDevice(int *ordinal) { return cuCtxGetDevice(ordinal); }

Status cudaSetDevice(int ordinal) {
  return index_of_ordinal(ordinal) < 0 ? ERROR_INVALID_DEVICE : cuCtxSetCurrent(&contexts[ordinal]);
}
