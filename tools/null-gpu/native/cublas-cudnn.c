// The calls of cuBLAS and cuDNN that must return something. Their products, convolutions and batch norms only count as
// launches, through the defaults that src/default-entry-points.ts generates.
#include <stdlib.h>
#include <string.h>

#include "null-gpu.h"

// Defines a function that returns a new handle through its only argument.
#define CREATES_HANDLE(name)    \
  Status name(Handle *handle) { \
    *handle = new_handle();     \
    return SUCCESS;             \
  }

// Defines a function that returns a value through the argument after its handle.
#define RETURNS(name, type, expression)     \
  Status name(Handle handle, type *value) { \
    *value = expression;                    \
    return SUCCESS;                         \
  }

// A library's handle points to the stream on which it works.

static Status create_library(Stream ***library) {
  *library = calloc(1, sizeof **library);
  return SUCCESS;
}

static Status set_stream(Stream **library, Stream *stream) {
  *library = stream;
  return SUCCESS;
}

Status launch_product(Stream **library, const char *name) { return submit(*library, (Work){KERNEL, name}); }

// cuBLAS

Status cublasCreate_v2(Stream ***library) { return create_library(library); }
Status cublasSetStream_v2(Stream **library, Stream *stream) { return set_stream(library, stream); }

Status cublasLtMatmul(Handle library, Handle operation, void *alpha, void *a, Handle a_layout, void *b, Handle b_layout,
                      void *beta, void *c, Handle c_layout, void *d, Handle d_layout, void *algorithm, void *workspace,
                      size_t workspace_bytes, Stream *stream) {
  return launch_product(&stream, __func__);
}

// Every product has one algorithm, which needs no workspace.
Status cublasLtMatmulAlgoGetHeuristic(Handle library, Handle operation, Handle a_layout, Handle b_layout, Handle c_layout,
                                      Handle d_layout, Handle preference, int max_count, void *results, int *count) {
  enum { RESULT_BYTES = 96 };
  memset(results, 0, RESULT_BYTES);
  *count = 1;
  return SUCCESS;
}

CREATES_HANDLE(cublasLtCreate)
RETURNS(cublasGetVersion_v2, int, 120901)
RETURNS(cublasGetPointerMode_v2, int, 0)
RETURNS(cublasGetMathMode, int, 0)
RETURNS(cublasGetStream_v2, Stream *, *(Stream **)handle)

// cuDNN

enum { CUDNN_MAJOR = 9, CUDNN_MINOR = 10, WORKSPACE_BYTES = 256 };

static int cudnn_minor(void) { return integer_setting("NULL_GPU_CUDNN_MINOR", CUDNN_MINOR); }

size_t cudnnGetVersion(void) { return 10000 * CUDNN_MAJOR + 100 * cudnn_minor(); }
size_t cudnnGetCudartVersion(void) { return 12090; }

Status cudnnGetProperty(int property, int *value) {
  enum { MAJOR_VERSION, MINOR_VERSION };
  *value = property == MAJOR_VERSION ? CUDNN_MAJOR : property == MINOR_VERSION ? cudnn_minor() : 0;
  return SUCCESS;
}

Status cudnnCreate(Stream ***library) { return create_library(library); }
Status cudnnSetStream(Stream **library, Stream *stream) { return set_stream(library, stream); }

CREATES_HANDLE(cudnnCreateTensorDescriptor)
CREATES_HANDLE(cudnnCreateFilterDescriptor)
CREATES_HANDLE(cudnnCreateConvolutionDescriptor)
CREATES_HANDLE(cudnnCreateActivationDescriptor)
CREATES_HANDLE(cudnnCreatePoolingDescriptor)

static Status workspace_size(size_t *bytes) {
  *bytes = WORKSPACE_BYTES;
  return SUCCESS;
}

Status cudnnGetBatchNormalizationForwardTrainingExWorkspaceSize(Handle cudnn, int mode, int operations, Handle x,
                                                                Handle z, Handle y, Handle scale, Handle activation,
                                                                size_t *bytes) {
  return workspace_size(bytes);
}

Status cudnnGetBatchNormalizationBackwardExWorkspaceSize(Handle cudnn, int mode, int operations, Handle x, Handle y,
                                                         Handle dy, Handle dz, Handle dx, Handle scale,
                                                         Handle activation, size_t *bytes) {
  return workspace_size(bytes);
}

Status cudnnGetBatchNormalizationTrainingExReserveSpaceSize(Handle cudnn, int mode, int operations, Handle activation,
                                                            Handle x, size_t *bytes) {
  return workspace_size(bytes);
}

// TensorFlow runs convolutions through cuDNN's graph API. It asks the heuristics for engines, and executes a plan of one.

Status cudnnBackendCreateDescriptor(int type, Handle *descriptor) {
  *descriptor = new_handle();
  return SUCCESS;
}

// The heuristics find exactly one engine, which has no knobs, no numerical notes and no workspace.
Status cudnnBackendGetAttribute(Handle descriptor, int attribute, int type, int64_t capacity, int64_t *count,
                                void *elements) {
  enum { ATTR_ENGINEHEUR_RESULTS = 202, ATTR_ENGINECFG_ENGINE = 300, ATTR_EXECUTION_PLAN_ENGINE_CONFIG = 401 };
  enum { ATTR_OPERATIONGRAPH_ENGINE_GLOBAL_COUNT = 802, ATTR_ENGINE_OPERATION_GRAPH = 1300 };
  enum { TYPE_INT64 = 3 };

  // The caller has created the descriptors that it asks for, and they hold nothing, so only their number is written.
  bool is_one_descriptor = attribute == ATTR_ENGINEHEUR_RESULTS || attribute == ATTR_ENGINECFG_ENGINE ||
                           attribute == ATTR_EXECUTION_PLAN_ENGINE_CONFIG || attribute == ATTR_ENGINE_OPERATION_GRAPH;
  bool is_one_integer = type == TYPE_INT64 && elements != NULL;
  if (is_one_integer) *(int64_t *)elements = attribute == ATTR_OPERATIONGRAPH_ENGINE_GLOBAL_COUNT ? 1 : 0;
  if (count != NULL) *count = is_one_descriptor || is_one_integer ? 1 : 0;
  return SUCCESS;
}
