// Gives names to the errors that the null GPU returns, and to those that tests usually inject.
#include "null-gpu.h"

typedef struct {
  Status status;
  const char *name;
  const char *description;
} Error;

static const Error ERRORS[] = {
    {SUCCESS, "CUDA_SUCCESS", "no error"},
    {ERROR_INVALID_VALUE, "CUDA_ERROR_INVALID_VALUE", "invalid argument"},
    {ERROR_OUT_OF_MEMORY, "CUDA_ERROR_OUT_OF_MEMORY", "out of memory"},
    {3, "CUDA_ERROR_NOT_INITIALIZED", "initialization error"},
    {ERROR_NO_DEVICE, "CUDA_ERROR_NO_DEVICE", "no CUDA-capable device is detected"},
    {ERROR_INVALID_DEVICE, "CUDA_ERROR_INVALID_DEVICE", "invalid device ordinal"},
    {700, "CUDA_ERROR_ILLEGAL_ADDRESS", "an illegal memory access was encountered"},
    {801, "CUDA_ERROR_NOT_SUPPORTED", "operation not supported"},
    {802, "CUDA_ERROR_SYSTEM_NOT_READY", "system not yet initialized"},
    {803, "CUDA_ERROR_SYSTEM_DRIVER_MISMATCH", "system has unsupported display driver / cuda driver combination"},
};
static const Error UNKNOWN = {999, "CUDA_ERROR_UNKNOWN", "unknown error"};

static const Error *error_of(Status status) {
  for (size_t i = 0; i < sizeof ERRORS / sizeof *ERRORS; i++) {
    if (ERRORS[i].status == status) return &ERRORS[i];
  }
  return &UNKNOWN;
}

Status cuGetErrorName(Status status, const char **name) {
  *name = error_of(status)->name;
  return SUCCESS;
}

Status cuGetErrorString(Status status, const char **description) {
  *description = error_of(status)->description;
  return SUCCESS;
}

const char *cudaGetErrorName(Status status) { return error_of(status)->name; }
const char *cudaGetErrorString(Status status) { return error_of(status)->description; }
const char *cudnnGetErrorString(Status status) { return "the null GPU's cuDNN failed"; }
const char *nvmlErrorString(Status status) { return "Not Supported"; }
